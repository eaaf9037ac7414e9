using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>Presents a process's cluster identities to its peers, as a connection's handshake does. It takes no virtual time.</summary>
/// <remarks>
/// Peers reject a statement only in a forced cluster, whose log has several identities. In any other cluster, a second identity is already a
/// violation (<see cref="DoubleBootstrapChecker"/>).
/// </remarks>
internal sealed class SimulatedHandshake(SimulatedCluster cluster, SimulatedNode node, SimulatedProcess process)
{
    // The process of each peer that has the current statement, by its boot number.
    private readonly Dictionary<NodeId, long> _informedPeers = [];

    public void OnIdentityChanged() => _informedPeers.Clear();

    /// <summary>Whether a message may be sent to a peer. True for a peer that is down, because the network then loses the message.</summary>
    public bool IsAcceptedBy(NodeId peerId)
    {
        if (peerId.Value > cluster.Nodes.Count || cluster.Node(peerId) is not { IdentityTracker: { } peerTracker } peer)
            return true;
        ClusterIdentityTracker ownTracker = process.IdentityTracker;
        bool isInformed = _informedPeers.GetValueOrDefault(peerId) == peer.BootNumber;
        _informedPeers[peerId] = peer.BootNumber;
        if (!isInformed)
        {
            peerTracker.RecordOriginsDigest(node.Id, ownTracker.GetOwnIdentityToSend(peerId));
            ownTracker.RecordOriginsDigest(peerId, peerTracker.GetOwnIdentityToSend(node.Id));
        }
        if (cluster.Options.ForcedClusterId is not null)
        {
            MemberIdentityInfo hello = ownTracker.GetOwnIdentityToSend(peerId);
            return peerTracker.FindClusterMismatch(node.Id, hello) is null
                && ownTracker.FindClusterMismatch(peerId, peerTracker.GetOwnIdentityToSend(node.Id)) is null;
        }
        if (!isInformed)
            peerTracker.RecordStatement(node.Id, ownTracker.GetOwnIdentityToSend(peerId));
        return true;
    }
}
