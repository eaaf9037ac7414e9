using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Testing.Network;

namespace RaftKv.CustomStateMachine.Tests;

/// <summary>
/// A custom transport that turns everything into bytes with public API. A <see cref="MemoryNetwork"/> stands for the user's network: it carries those
/// bytes as datagrams, and streams the snapshots.
/// </summary>
internal sealed class ByteTransport : ITransport, IAsyncDisposable
{
    // The kind, a number, and the sender's formats as four bytes.
    private const int HeaderBytes = 13;

    private readonly MemoryTransport _carrier;
    private readonly ITransportReceiver _receiver;
    private ImmutableDictionary<NodeId, LogFormatRange> _peerFormats = [];
    private volatile NodeId[] _peers = [];

    public ByteTransport(MemoryNetwork network, NodeId self, ITransportReceiver receiver, ISnapshotSource? snapshots)
    {
        _receiver = receiver;
        _carrier = network.Open(self, new CarrierReceiver(this, receiver), snapshots);
    }

    private enum PacketKind : byte
    {
        Message,
        Notice,
        Applied,
        Datagram,
    }

    /// <summary>While this returns true, Raft messages are lost, and everything else is delivered.</summary>
    public Func<bool> LosesMessages { get; init; } = static () => false;

    public bool KeepsMessages => false;

    public IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => Volatile.Read(ref _peerFormats);

    public void Send(Message message)
    {
        if (LosesMessages())
            return;
        ArrayBufferWriter<byte> bytes = new();
        MessageCodec.Write(message, bytes);
        SendPacket(message.To, PacketKind.Message, default, bytes.WrittenSpan);
    }

    public void Announce(GroupId group, LogIndex applied)
    {
        foreach (NodeId peer in _peers)
            SendPacket(peer, PacketKind.Applied, group, BitConverter.GetBytes(applied.Value));
    }

    public void SendMembers(NodeId to, MemberNotice notice) => SendPacket(to, PacketKind.Notice, default, NoticeCodec.Encode(notice));

    public void SendRepair(NodeId to, RepairNotice notice) => SendPacket(to, PacketKind.Notice, default, NoticeCodec.Encode(notice));

    public void SendAttestation(NodeId to, AttestationNotice notice) => SendPacket(to, PacketKind.Notice, default, NoticeCodec.Encode(notice));

    public void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram) => SendPacket(to, PacketKind.Datagram, group, datagram.Span);

    public void Flush() => _carrier.Flush();

    public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
    {
        _peers = [.. peers.Keys];
        _carrier.UpdatePeers(peers);
    }

    public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink) => _carrier.FetchSnapshot(group, order, new RecodingSink(sink));

    public void StopFetching(GroupId group) => _carrier.StopFetching(group);

    public ValueTask DisposeAsync() => _carrier.DisposeAsync();

    private void SendPacket(NodeId to, PacketKind kind, GroupId group, ReadOnlySpan<byte> body)
    {
        (LogFormat min, LogFormat max) = _receiver.Formats!.Value;
        byte[] packet = [(byte)kind, .. new byte[sizeof(long)], (byte)min.Library, (byte)min.Machine, (byte)max.Library, (byte)max.Machine, .. body];
        BinaryPrimitives.WriteInt64LittleEndian(packet.AsSpan(1), group.Value);
        _carrier.SendDatagram(to, default, packet);
    }

    private void ReceivePacket(NodeId from, ReadOnlyMemory<byte> packet)
    {
        ReadOnlySpan<byte> header = packet.Span[..HeaderBytes];
        ReadOnlyMemory<byte> body = packet[HeaderBytes..];
        GroupId group = new(BinaryPrimitives.ReadInt64LittleEndian(header[1..]));
        LogFormatRange formats = new(new LogFormat(header[9], header[10]), new LogFormat(header[11], header[12]));
        ImmutableInterlocked.Update(ref _peerFormats, known => known.SetItem(from, formats));
        switch ((PacketKind)header[0])
        {
            case PacketKind.Message:
                Assert.Equal(OperationStatus.Done, MessageCodec.TryRead(body.Span, out Message? message));
                // A datagram cannot wait, so this transport applies no back-pressure.
                _ = _receiver.ReceiveAsync([message!], CancellationToken.None).AsTask();
                break;
            case PacketKind.Notice:
                Assert.True(NoticeCodec.TryDeliver(body.Span, from, _receiver));
                break;
            case PacketKind.Applied:
                _receiver.PeerApplied(from, group, new LogIndex(BitConverter.ToInt64(body.Span)));
                break;
            default:
                _receiver.DatagramHeard(from, group, body);
                break;
        }
    }

    private sealed class CarrierReceiver(ByteTransport transport, ITransportReceiver receiver) : ITransportReceiver
    {
        public void DatagramHeard(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram) => transport.ReceivePacket(from, datagram);

        public void Knocked(NodeId node, EndPoint address) => receiver.Knocked(node, address);

        public void PeerUnreachable(NodeId peer) => receiver.PeerUnreachable(peer);

        public ValueTask ReceiveAsync(IReadOnlyList<Message> messages, CancellationToken stopping) => throw OnlyBytes();

        public void PeerApplied(NodeId peer, GroupId group, LogIndex applied) => throw OnlyBytes();

        public void MembersHeard(NodeId from, MemberNotice notice) => throw OnlyBytes();

        private static InvalidOperationException OnlyBytes() => new("Only bytes are sent through the carrier.");
    }

    // Rebuilds a snapshot's description from numbers and bytes, as a transport between processes must.
    private sealed class RecodingSink(ISnapshotSink sink) : ISnapshotSink
    {
        public SnapshotHolding? Held => sink.Held;

        public void Begin(SnapshotDescription description, long offset)
        {
            Assert.True(ConfigurationCodec.TryDecode(ConfigurationCodec.Encode(description.Configuration), out Configuration configuration));
            LogPosition position = new(new Term(description.Position.Term.Value), new LogIndex(description.Position.Index.Value));
            sink.Begin(new() { Id = description.Id, Position = position, Configuration = configuration, Length = description.Length }, offset);
        }

        public void ReadBack(long offset, Span<byte> destination) => sink.ReadBack(offset, destination);

        public void Write(long offset, ReadOnlySpan<byte> bytes) => sink.Write(offset, bytes);

        public void Complete() => sink.Complete();

        public void Abort(string reason) => sink.Abort(reason);
    }
}
