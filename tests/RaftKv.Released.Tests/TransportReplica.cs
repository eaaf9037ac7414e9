using System.Buffers;
using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using Inboxes = System.Collections.Concurrent.ConcurrentDictionary<long, System.Action<long, long?, byte[]>>;

namespace RaftKv.Released.Tests;

/// <summary>One of three members with a custom transport. It uses the released API only, so it also runs with a release's libraries.</summary>
internal static class TransportReplica
{
    /// <remarks>The network has each running member's inbox, which takes the sender, the channel of a datagram, and the bytes.</remarks>
    /// <returns>
    /// A function that takes <c>ready</c>, <c>get</c>, <c>lease</c>, <c>move</c>, <c>stop</c>, the ID of the next leader, or a value to put.
    /// </returns>
    public static async Task<Func<string, Task<string?>>> StartAsync(string directory, long member, Inboxes network, ILoggerFactory log)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, $"{member}"),
            NodeId = new NodeId(member),
            Members = Enumerable.Range(1, 3).ToDictionary(id => new NodeId(id), id => (EndPoint)new DnsEndPoint("member.invalid", id)),
            OpenTransport = setup => new InboxTransport(setup, network),
            LeaseReads = true,
            LoggerFactory = log,
            LogSegmentBytes = 1 << 20,
            RequestTimeout = TimeSpan.FromMinutes(2),
        });
        int port = 100 * (int)member;
        return async word =>
        {
            try
            {
                if (word == "ready")
                    return store.Status.IsReady ? "yes" : null;
                if (word == "get")
                    return (await store.GetAsync("key"))?.ValueText;
                await (word switch
                {
                    "lease" => store.Leases.KeepAliveAsync((await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id).AsTask(),
                    "1" or "2" or "3" => store.Members.MoveLeaderAsync(new NodeId(word[0] - '0')),
                    "move" => store.Members.MoveAsync(new NodeId(member), new DnsEndPoint("member.invalid", ++port)),
                    "stop" => store.DisposeAsync().AsTask(),
                    _ => store.PutAsync("key", word).AsTask(),
                });
                return "done";
            }
            catch (RaftKvException e) when (e.Error == RaftKvError.NotLeader)
            {
                return $"leader {e.LeaderHint}";
            }
        };
    }

    // Delivers on the thread pool, in any order. Notices are lost, because a release cannot encode them with public API.
    private sealed class InboxTransport : ITransport, IDisposable
    {
        private readonly TransportSetup _setup;
        private readonly Inboxes _network;
        private ImmutableDictionary<NodeId, LogFormatRange> _peerFormats = [];

        public InboxTransport(TransportSetup setup, Inboxes network)
        {
            (_setup, _network) = (setup, network);
            network[setup.NodeId.Value] = Receive;
        }

        public IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => Volatile.Read(ref _peerFormats);

        public void Send(Message message)
        {
            ArrayBufferWriter<byte> bytes = new();
            MessageCodec.Write(message, bytes);
            Post(message.To, null, bytes.WrittenSpan);
        }

        public void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram) => Post(to, group.Value, datagram.Span);

        public void Announce(GroupId group, LogIndex applied)
        {
        }

        public void Flush()
        {
        }

        public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
        {
        }

        public void SendMembers(NodeId to, MemberNotice notice)
        {
        }

        public void SendRepair(NodeId to, RepairNotice notice)
        {
        }

        public void SendAttestation(NodeId to, AttestationNotice notice)
        {
        }

        public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink) => sink.Abort("this test keeps the whole log");

        public void StopFetching(GroupId group)
        {
        }

        public void Dispose() => _network.TryRemove(_setup.NodeId.Value, out _);

        private void Post(NodeId to, long? channel, ReadOnlySpan<byte> body)
        {
            (LogFormat min, LogFormat max) = _setup.Formats;
            byte[] packet = [(byte)min.Library, (byte)min.Machine, (byte)max.Library, (byte)max.Machine, .. body];
            _ = Task.Run(() => _network.GetValueOrDefault(to.Value)?.Invoke(_setup.NodeId.Value, channel, packet));
        }

        private void Receive(long from, long? channel, byte[] packet)
        {
            LogFormatRange formats = new(new LogFormat(packet[0], packet[1]), new LogFormat(packet[2], packet[3]));
            ImmutableInterlocked.Update(ref _peerFormats, known => known.SetItem(new NodeId(from), formats));
            if (channel is { } group)
                _setup.Receiver.DatagramHeard(new NodeId(from), new GroupId(group), packet.AsMemory(4));
            else if (MessageCodec.TryRead(packet.AsSpan(4), out Message? message) == OperationStatus.Done)
                _ = _setup.Receiver.ReceiveAsync([message!], CancellationToken.None).AsTask();
        }
    }
}
