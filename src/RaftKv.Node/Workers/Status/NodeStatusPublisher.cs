using Microsoft.Extensions.Logging;
using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>A node's externally visible state: its latest status, its leader, and how it stopped. Written by the loop.</summary>
internal sealed class NodeStatusPublisher(ILogger logger, NodeMetrics metrics, NodeId self, GroupId group) : INodeObserver
{
    private readonly TaskCompletionSource<RaftKvException?> _stopCompletion = new();
    private readonly Lock _lock = new();
    private readonly LeaderTermTracker _termTracker = new();
    private TaskCompletionSource<NodeId> _leaderKnownSignal = new();
    private RaftNodeStatus? _status;
    private TaskCompletionSource? _nextPublishSignal;

    /// <summary>The leader changes and their reasons.</summary>
    public LeaderChangeTracker LeaderTracker { get; } = new();

    /// <summary>Whether the membership has changed since the last published status. Read only by the loop.</summary>
    public bool IsStatusOutdated { get; private set; }

    public RaftNodeStatus Status => Volatile.Read(ref _status)!;

    public Task<RaftKvException?> Stopped => _stopCompletion.Task;

    public void Publish(RaftNodeStatus status)
    {
        IsStatusOutdated = false;
        Volatile.Write(ref _status, status);
        _termTracker.OnStatus(status);
        NodeId leader = status.Raft.Leader;
        lock (_lock)
        {
            if (_leaderKnownSignal.Task.IsCompletedSuccessfully && _leaderKnownSignal.Task.Result != leader)
                _leaderKnownSignal = new TaskCompletionSource<NodeId>();
            if (leader != NodeId.None)
                _leaderKnownSignal.TrySetResult(leader);
        }
        Interlocked.Exchange(ref _nextPublishSignal, null)?.SetResult();
    }

    /// <summary>Completes when the published status satisfies a condition, immediately if it already does.</summary>
    public async Task WaitUntilAsync(Func<RaftNodeStatus, bool> condition, CancellationToken cancellationToken)
    {
        while (true)
        {
            TaskCompletionSource newSignal = new();
            Task nextPublishTask = (Interlocked.CompareExchange(ref _nextPublishSignal, newSignal, null) ?? newSignal).Task;
            // Check after subscribing, so that a status published in between is not missed.
            if (condition(Status))
                return;
            await nextPublishTask.OrCanceled(cancellationToken).InPlace();
        }
    }

    public async Task<NodeId> WaitForLeaderAsync(
        TimeSpan timeout, TimeProvider clock, Func<string> describeUnreachablePeers, CancellationToken cancellationToken)
    {
        Task<NodeId> leaderKnownTask;
        lock (_lock)
            leaderKnownTask = _leaderKnownSignal.Task;
        try
        {
            return await leaderKnownTask.OrTimedOut(timeout, clock, cancellationToken).InPlace();
        }
        catch (TimeoutException)
        {
            string message = $"No leader was known before the deadline. {ExplainNoLeader(describeUnreachablePeers())}".TrimEnd();
            throw new RaftKvException(message, WriteOutcome.NotApplied) { Error = RaftKvError.NoLeader };
        }
    }

    public async Task<LeaderTerm> WaitForLeadershipAsync(Scheduler scheduler, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        LeaderTerm? term = null;
        await WaitUntilAsync(
            status => status.StopReason is not null || (term = _termTracker.FindCurrent(scheduler)) is not null, cancellationToken).InPlace();
        return term ?? throw NodeErrorFactory.RejectedAfterStop(Status.StopReason!);
    }

    /// <summary>Describes what is known about why there is no leader.</summary>
    /// <param name="unreachablePeersText">A description of the unreachable members.</param>
    public string ExplainNoLeader(string unreachablePeersText) => $"{Status.ElectionStallReason} {unreachablePeersText}".Trim();

    /// <summary>Called when the node has stopped and released all resources.</summary>
    public void OnShutdownCompleted(RaftKvException reason) => _stopCompletion.TrySetResult(reason.Error == RaftKvError.Stopped ? null : reason);

    void INodeObserver.Happened(RaftEvent happening)
    {
        LeaderTracker.OnEvent(happening);
        switch (happening)
        {
            case RoleChanged roleChange:
                if (roleChange.Current == Role.Candidate)
                    metrics.RecordElection();
                NodeLog.RoleChanged(logger, self, group, roleChange.Current, roleChange.Term);
                break;
            case ConfigurationChanged configurationChange:
                IsStatusOutdated = true;
                NodeLog.MembersChanged(logger, self, group, configurationChange.Index, configurationChange.Configuration.ToString());
                break;
            case DiskStuck:
                NodeLog.DiskStuck(logger, self, group);
                break;
            case LinksSlow:
                NodeLog.LinksSlow(logger, self, group);
                break;
            case LeaderChanged leader when leader.Leader == NodeId.None:
                NodeLog.LeaderLost(logger, self, group, leader.Term);
                break;
            case LeaderChanged leader:
                metrics.RecordLeaderChange();
                NodeLog.LeaderKnown(logger, self, group, leader.Leader, leader.Term);
                break;
            default:
                break;
        }
    }

    void INodeObserver.Installed(LogPosition position)
    {
        metrics.RecordSnapshotFetch("installed");
        NodeLog.Installed(logger, self, group, position);
    }

    void INodeObserver.InstallFailed(string reason)
    {
        metrics.RecordSnapshotFetch("failed");
        NodeLog.InstallFailed(logger, self, group, reason);
    }

    void INodeObserver.NotAdmitted(Configuration members) => NodeLog.NotAdmitted(logger, self, group, members.ToString());

    void INodeObserver.Stalled(string reason) => NodeLog.Stalled(logger, self, group, reason);

    void INodeObserver.MembershipDecided(string decision)
    {
        metrics.RecordMembershipDecision();
        NodeLog.MembershipDecided(logger, self, group, decision);
    }

    void INodeObserver.StopDelayedForQuorum(string members) => NodeLog.StaysForOthers(logger, self, group, members);

    void INodeObserver.StopEndsQuorum(string members) => NodeLog.StopEndsQuorum(logger, self, group, members);

    void INodeObserver.HealthChanged(ClusterHealth health)
    {
        if (health.IsDegraded)
            NodeLog.HealthChanged(logger, self, group, health);
        else
            NodeLog.Healthy(logger, self, group, health);
    }

    void INodeObserver.DegradationNeedsAttention(ClusterHealth health) => NodeLog.Degraded(logger, self, group, health);

    void INodeObserver.LeaderStaysUnknown(Term term) => NodeLog.LeaderUnknown(logger, self, group, term);

    void INodeObserver.FormatActivated(LogFormat format, LogIndex index) => NodeLog.FormatActivated(logger, self, group, format, index);

    void INodeObserver.LogDamaged(GroupDamage damage) => NodeLog.LogDamaged(logger, self, group, damage.Places);

    void INodeObserver.LogMended() => NodeLog.LogMended(logger, self, group);

    void INodeObserver.StateConfirmed(LogPosition position) => metrics.RecordConsistencyCheck("sound");

    void INodeObserver.StateDiverged(LogPosition position, string slice)
    {
        metrics.RecordConsistencyCheck("diverged");
        NodeLog.StateDiverged(logger, self, group, position, slice);
    }

    void INodeObserver.StateDisputed(LogPosition position, string held)
    {
        metrics.RecordConsistencyCheck("disputed");
        NodeLog.StateDisputed(logger, self, group, position, held);
    }

    void INodeObserver.StateDamaged(LogPosition position, string damage) => NodeLog.StateDamaged(logger, self, group, position, damage);

    void INodeObserver.DamageReported(string damage, bool willRebuild) => NodeLog.DamageReported(
        logger, self, group, damage,
        willRebuild
            ? "The member rejects requests until its state is rebuilt from another member"
            : $"The member serves the undamaged data, but compaction may no longer free space. {NodeErrorFactory.OnlyCopyAdvice}");

    void INodeObserver.StateRebuilt(LogPosition position)
    {
        metrics.RecordStateRebuild();
        NodeLog.StateRebuilt(logger, self, group, position);
    }

    /// <summary>Counts entries that a log repair has restored.</summary>
    public void OnEntriesRepaired(int entryCount) => metrics.RecordRepairedEntries(entryCount);

    /// <summary>Logs that the damaged log was discarded.</summary>
    public void OnLogDiscarded(string lossDescription, IReadOnlyList<string> savedCopyNames) =>
        NodeLog.LogGivenUp(logger, self, group, lossDescription, savedCopyNames.Count > 0 ? string.Join(", ", savedCopyNames) : "none");

    public void OnFormerWitnessSetAside() => NodeLog.FormerWitnessSetAside(logger, self, group);

    void INodeObserver.DataMissing() => NodeLog.DataMissing(logger, self, group, WitnessErrorText.FormerWitness);

    void INodeObserver.Stopped(RaftKvException reason)
    {
        if (reason.Error == RaftKvError.Stopped)
            NodeLog.Stopped(logger, self, group);
        else if (reason.Error == RaftKvError.Removed)
            NodeLog.Removed(logger, self, group);
        else
            ReportFault(reason);
        LeaderTracker.OnStopped();
        lock (_lock)
        {
            if (!_leaderKnownSignal.TrySetException(reason))
                _leaderKnownSignal = new TaskCompletionSource<NodeId>();
            _leaderKnownSignal.TrySetException(reason);
            _ = _leaderKnownSignal.Task.Exception;
        }
    }

    private void ReportFault(RaftKvException reason)
    {
        metrics.RecordFault(reason.Error);
        NodeLog.Faulted(logger, reason, self, group, reason.Message);
    }
}
