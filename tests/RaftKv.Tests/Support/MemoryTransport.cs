using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Tests.Support;

/// <summary>Carries messages between members of one process by calls: what a program would write whose members talk in a way of its own.</summary>
internal sealed class MemoryTransport(TransportSetup setup, ConcurrentDictionary<NodeId, TransportSetup> network) : ITransport, IDisposable
{
    private Dictionary<NodeId, LogFormatRange> _formats = [];

    public bool IsClosed { get; private set; }

    public IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => _formats.Count == network.Count - 1
        ? _formats
        : _formats = network.Where(member => member.Key != setup.NodeId).ToDictionary(member => member.Key, member => member.Value.Formats);

    public static Func<TransportSetup, ITransport> Over(ConcurrentDictionary<NodeId, TransportSetup> network) => setup =>
    {
        network[setup.NodeId] = setup;
        return new MemoryTransport(setup, network);
    };

    public void Send(Message message) => Report(message.To, other => other.ReceiveAsync([message], CancellationToken.None).AsTask());

    public void Announce(GroupId group, LogIndex applied)
    {
        foreach (NodeId peer in network.Keys.Where(peer => peer != setup.NodeId))
            Report(peer, other => other.PeerApplied(setup.NodeId, group, applied));
    }

    public void Flush()
    {
    }

    public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
    {
    }

    public void SendMembers(NodeId to, MemberNotice notice) => Report(to, other => other.MembersHeard(setup.NodeId, notice));

    public void SendRepair(NodeId to, RepairNotice notice) => Report(to, other => other.RepairHeard(setup.NodeId, notice));

    public void SendAttestation(NodeId to, AttestationNotice notice) => Report(to, other => other.AttestationHeard(setup.NodeId, notice));

    public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink) => sink.Abort("this transport carries no state");

    public void StopFetching(GroupId group)
    {
    }

    public void Dispose() => IsClosed = true;

    private void Report(NodeId to, Action<ITransportReceiver> report)
    {
        if (!IsClosed && network.TryGetValue(to, out TransportSetup? other))
            _ = Task.Run(() => report(other.Receiver));
    }
}
