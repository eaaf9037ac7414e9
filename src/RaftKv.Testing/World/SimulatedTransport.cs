using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Storage;
using RaftKv.Testing.Network;

namespace RaftKv.Testing.World;

/// <summary>A simulated process's end of the network.</summary>
internal class SimulatedTransport(SimulatedCluster cluster, SimulatedNode node, SimulatedProcess process) : IHostTransport
{
    private readonly SimulatedHandshake _handshake = new(cluster, node, process);
    private NodeId[] _peers = [];

    /// <summary>The nodes that this process dials.</summary>
    public IReadOnlyList<NodeId> Peers => _peers;

    public bool KeepsMessages => false;

    // Simulated connections exist whenever the peer is up, so report the formats of all running members.
    public virtual IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => cluster.GetFormatsOfRunningMembers();

    private SimulatedNetwork? Network => process.HasEnded ? null : cluster.Network;

    public void Start()
    {
        process.IdentityTracker.OnIdentityChanged = _handshake.OnIdentityChanged;
        process.IdentityTracker.RecordHello(node.FindDialingMember()?.GetOwnIdentityToSend(node.Id));
    }

    public void Send(Message message)
    {
        if (message.Group == default)
            cluster.InvariantChecker.ElectionChecker.OnSend(message);
        cluster.ReadShortcuts.OnSend(message);
        cluster.DurabilityReports.OnSend(message, cluster);
        process.CheckDurableBeforeSend(message);
        NetworkTo(message.To)?.Send(message);
    }

    public void Announce(GroupId group, LogIndex applied)
    {
        foreach (NodeId peer in _peers)
            NetworkTo(peer)?.SendAppliedIndex(node.Id, peer, group, applied);
    }

    public virtual void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers) =>
        _peers = [.. peers.Keys.Where(peer => peer != node.Id).Order()];

    public void SendMembers(NodeId to, MemberNotice notice) => NetworkTo(to)?.SendConfiguration(node.Id, to, notice);

    public void SendRepair(NodeId to, RepairNotice notice) => NetworkTo(to)?.SendRepair(node.Id, to, notice);

    public void SendAttestation(NodeId to, AttestationNotice notice) => NetworkTo(to)?.SendConsistencyCheck(node.Id, to, notice);

    public void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (to != node.Id)
            NetworkTo(to)?.SendDatagram(node.Id, to, group, datagram);
    }

    public void SendUrgentCopy(NodeId to, GroupId group, Func<ReadOnlyMemory<byte>> encodeDatagram)
    {
        if (to != node.Id)
            NetworkTo(to)?.SendUrgentCopy(node.Id, to, group, encodeDatagram);
    }

    public TimeSpan BacklogDelayTo(NodeId peer) => NetworkTo(peer)?.BacklogDelay(node.Id, peer) ?? TimeSpan.Zero;

    public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink) =>
        Network?.StartSnapshotFetch(node.Id, group, order, sink, work =>
        {
            if (!process.HasEnded)
                node.RunDiskWork(() => RunSinkCall(group, order.From, sink, work));
        });

    public void StopFetching(GroupId group) => Network?.StopFetching(node.Id, group);

    public void Flush()
    {
        // Nothing is buffered.
    }

    /// <summary>Whether this process has a connection to a peer. With configured members, it always has.</summary>
    protected virtual bool TryConnect(NodeId peer) => true;

    private SimulatedNetwork? NetworkTo(NodeId peer) => Network is { } network && TryConnect(peer) && _handshake.IsAcceptedBy(peer) ? network : null;

    // As in production, a snapshot that the state machine rejects only ends the fetch.
    private void RunSinkCall(GroupId group, NodeId from, ISnapshotSink sink, Action work)
    {
        try
        {
            work();
        }
        catch (StorageException e) when (!node.Disk.IsOff)
        {
            cluster.OnSnapshotRejected?.Invoke(node, from, e);
            cluster.Network.RemoveFetch(node.Id, group);
            sink.Abort(e.Message);
        }
    }
}
