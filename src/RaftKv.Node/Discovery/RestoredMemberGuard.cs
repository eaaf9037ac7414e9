using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Keeps a restored member from serving beside the cluster that its backup came from. An operator may restore a replica that has only lost its
/// disk, and the restored member then needs nobody's vote. So it first probes the addresses that discovery returns, and stops whenever one of them
/// has another cluster with a leader. Once it has other voters, neither cluster is the obvious mistake, and the conflict is only reported.
/// </summary>
/// <remarks>Only <see cref="PeerFinder"/> calls <see cref="Check"/>. Tests: NewerTruthTests, NewerTruthScenario.</remarks>
/// <param name="self">The member, which has started as the sole voter.</param>
/// <param name="refuse">Stops the member, with the report that has shown the other cluster.</param>
internal sealed class RestoredMemberGuard(NodeId self, Action<PeerDiscoveryReport> refuse)
{
    // Long enough for a cluster that restarts together with this member to elect its leader. A cluster that has lost its quorum never does, and
    // must not block the restore that replaces it.
    private const int WaitTicksMax = 40;

    private readonly TaskCompletionSource _cleared = new();
    private bool _hasEnded;

    /// <summary>Completes when the member may begin to serve. It never does if the member is refused first.</summary>
    public Task WhenCleared => _cleared.Task;

    /// <param name="status">The member's status.</param>
    /// <param name="identity">The identity of the member's cluster, or 0 if it has none yet.</param>
    /// <param name="reports">The last responses of the other replicas that discovery leads to.</param>
    /// <param name="isComplete">Whether discovery has worked, and every address has responded or failed.</param>
    /// <param name="nowTick">The ticks since the start.</param>
    public void Check(RaftStatus status, long identity, IEnumerable<PeerDiscoveryReport> reports, bool isComplete, long nowTick)
    {
        _hasEnded |= WhenCleared.IsCompleted && status.Configuration.Voters is not [_];
        if (_hasEnded)
            return;
        PeerDiscoveryReport[] strangers = [.. reports.Where(report => report.HasCluster && (identity == 0 || report.ClusterIdentity != identity))];
        if (Array.Find(strangers, report => HasOtherLeader(report, identity)) is { } rival)
        {
            _hasEnded = true;
            refuse(rival);
        }
        else if ((isComplete && strangers.Length == 0) || nowTick >= WaitTicksMax)
        {
            _cleared.TrySetResult();
        }
    }

    // The other cluster may have been restored too, so its leader can have this member's ID.
    private bool HasOtherLeader(PeerDiscoveryReport report, long identity) => report.Leader != NodeId.None
        && (report.Leader != self || report.Node == self || IdentityConflictDetector.AreDifferentClusters(identity, report.ClusterIdentity));
}
