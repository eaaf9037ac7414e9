using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>
/// Checks that there are never two clusters. While any disk holds a committed entry, no second log history may begin, and no second identity may be
/// committed.
/// </summary>
internal sealed class DoubleBootstrapChecker
{
    private readonly HashSet<NodeId> _membersWithData = [];
    private Term _bootstrapTerm;
    private Term _lastCheckedTerm;
    private long _clusterIdentity;

    /// <summary>In a forced cluster, the entry that forced it. The entries before it have the identities of former clusters.</summary>
    public LogIndex ForcedAt { get; set; }

    public void Check(NodeId member, RaftCore core)
    {
        if (core.Commit == LogIndex.Zero)
        {
            // Ignore a leader of an earlier term. It may learn of its election late, but it commits nothing.
            if (core.Role == Role.Leader && _membersWithData.Count > 0 && core.Term > _bootstrapTerm && core.Term > _lastCheckedTerm)
                ThrowIfElectedWithEmptyLog(member, core);
            return;
        }
        if (_membersWithData.Add(member) && _membersWithData.Count == 1)
            _bootstrapTerm = core.Term;
        long clusterIdentity = core.Commit < ForcedAt ? 0 : core.ConfigurationAt(core.Commit).Identity;
        if (clusterIdentity != 0 && _clusterIdentity != 0 && clusterIdentity != _clusterIdentity)
            throw new SimulationException(
                $"Member {member} belongs to cluster {clusterIdentity:x16}, but cluster {_clusterIdentity:x16} already exists.");
        _clusterIdentity = clusterIdentity == 0 ? _clusterIdentity : clusterIdentity;
    }

    /// <summary>
    /// Records that a member's disk is gone. Returns true if it was the cluster's last disk, so that a new cluster may be bootstrapped.
    /// </summary>
    public bool OnDiskWiped(NodeId member)
    {
        if (!_membersWithData.Remove(member) || _membersWithData.Count > 0)
            return false;
        (_clusterIdentity, _lastCheckedTerm) = (0, Term.Zero);
        return true;
    }

    // This runs right after the election, when the leader's log ends with its own first entry.
    private void ThrowIfElectedWithEmptyLog(NodeId member, RaftCore core)
    {
        _lastCheckedTerm = core.Term;
        if (core.Status.Last.Index.Value == 1)
            throw new SimulationException($"Member {member} bootstraps a second cluster in term {core.Term}: it was elected with an empty log.");
    }
}
