using RaftKv.Raft;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>
/// Decides when a missing leader or a degraded cluster needs an operator. Both occur briefly in every start and rollout, so they are reported only
/// if they persist, or if a member disappears without announcing its stop.
/// </summary>
internal sealed class AvailabilityWarningTracker(DriverContext context)
{
    /// <summary>The election timeouts that a member may take to start or restart. That is one minute by default.</summary>
    public const int RestartElectionTimeouts = 60;

    private readonly Dictionary<NodeId, long> _stopAnnouncedAtTick = [];
    private long? _leaderLastKnownTick;
    private bool _hasReportedMissingLeader;
    private (string Activity, long SinceTick, bool IsReported) _degradation = ("", 0, false);

    private long NowTick => context.State.CurrentTick;

    private long RestartTicks => (long)RestartElectionTimeouts * context.Options.ElectionTicks;

    /// <summary>Records that a member is shutting down.</summary>
    public void OnStopAnnounced(NodeId member) => _stopAnnouncedAtTick[member] = NowTick;

    /// <param name="health">The current leader's report, or null.</param>
    public void Tick(ClusterHealth? health)
    {
        foreach ((NodeId member, long tick) in _stopAnnouncedAtTick)
        {
            if (NowTick - tick >= RestartTicks)
                _stopAnnouncedAtTick.Remove(member);
        }
        CheckLeader();
        if (health is not null)
            CheckHealth(health);
    }

    private void CheckLeader()
    {
        if (context.Core.Leader != NodeId.None)
        {
            (_leaderLastKnownTick, _hasReportedMissingLeader) = (NowTick, false);
            return;
        }
        long deadlineTick = _leaderLastKnownTick + ((long)FailureDetector.FailoverElectionTimeouts * context.Options.ElectionTicks) ?? RestartTicks;
        if (_hasReportedMissingLeader || NowTick < deadlineTick)
            return;
        _hasReportedMissingLeader = true;
        context.Observer.LeaderStaysUnknown(context.Core.Term);
    }

    // Followers keep the time too, so that a change of the leader does not postpone the report.
    private void CheckHealth(ClusterHealth health)
    {
        if (health.Activity != _degradation.Activity)
            _degradation = (health.Activity, NowTick, false);
        if (!health.IsDegraded || _degradation.IsReported || context.Core.Role != Role.Leader)
            return;
        // A member that has just started cannot know which of the others have not started yet, or announced their stop earlier.
        bool hasMemberVanished = NowTick >= RestartTicks && !health.Absent.All(_stopAnnouncedAtTick.ContainsKey);
        if (!hasMemberVanished && NowTick - _degradation.SinceTick < RestartTicks)
            return;
        _degradation.IsReported = true;
        context.Observer.DegradationNeedsAttention(health);
    }
}
