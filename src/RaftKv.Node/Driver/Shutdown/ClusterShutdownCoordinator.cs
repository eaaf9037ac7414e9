using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.Serving;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Shutdown;

/// <summary>
/// Keeps a quorum while several members shut down together, until each application has drained and the leader has saved its last backup.
/// </summary>
/// <remarks>
/// Members notify each other directly, because the leadership usually moves at this very moment. A voter announces its shutdown, and exits
/// immediately only if a quorum of other voters responds that they are still running. If two voters shut down at once, at least one of them therefore
/// learns of the other's shutdown.
/// </remarks>
internal sealed class ClusterShutdownCoordinator(DriverContext context, MembershipManager membership, PendingNodeRequests requests)
{
    private readonly NodeDriverOptions _options = context.Options;
    private readonly ShutdownPhaseTracker _phaseTracker = new(context, membership);
    private readonly MemberLifecycle _lifecycle = context.Lifecycle;
    private long _shutdownTimeoutTick = long.MaxValue;
    private bool _hasLoggedQuorumWait;

    // The term in which this member was the leader at its last tick, or zero if it was not the leader.
    private Term _termLedAtLastTick;

    // What any member may have committed when another member last finished draining. The last backup must include it.
    private LogIndex _commitIndexAtLastPeerDrain;

    // What this leader had reported to followers when its own application finished draining, and until when it waits to apply that.
    private (LogIndex Index, long DeadlineTick)? _reportedAtDrain;

    // Whether this member was the leader when it began to close, with no other member still draining. Its last backup is then the cluster's last.
    private bool _isFinalLeader;

    // The members that were running when this one finished draining. They stop responding to its notices once it has closed.
    private NodeId[] _runningPeersAtClose = [];

    /// <summary>Whether the layer above may save its last backup and stop the member. It does that only once.</summary>
    public bool MayBackUpAndStop { get; private set; }

    /// <summary>Whether the last leader has finished and every voter is shutting down, so that the leadership need not move.</summary>
    public bool IsClusterShutdownComplete =>
        HasFinalLeaderFinished && _phaseTracker.Peers.Where(CurrentConfiguration.IsVoter).All(_phaseTracker.IsShuttingDown);

    /// <summary>Whether all other members are shutting down too, so that no learner can replace this member as a voter.</summary>
    public bool AreAllPeersStopping =>
        _phaseTracker.Peers.All(peer => _phaseTracker.IsShuttingDown(peer) || _phaseTracker.IsStoppingAccordingToPeers(peer));

    /// <summary>Whether the member must not exit yet, even if its own application has drained.</summary>
    public bool MustKeepRunning
    {
        get
        {
            // Stay for up to half the stop timeout beyond the grace period, which is the time that a store allows for the leader's last backup.
            if (!_lifecycle.IsDraining || NowTick >= GracePeriodEndTick + (_options.StopTicks / 2) || !IsNeededForQuorum)
                return false;
            return (NowTick < GracePeriodEndTick && (AwaitsMoreAnnouncements || DrainingPeers.Any()))
                || (IsLeader ? AwaitsFinalBackup : AwaitsLeaderShutdown);
        }
    }

    private long NowTick => context.State.CurrentTick;

    private long GracePeriodEndTick => Math.Min(_lifecycle.GracePeriodEndTick, _shutdownTimeoutTick);

    private bool IsLeader => context.Core.Role == Role.Leader;

    private Configuration CurrentConfiguration => membership.Configuration;

    private IEnumerable<NodeId> DrainingPeers => _phaseTracker.PeersInPhase(ShutdownPhase.Draining);

    private bool HasFinalLeaderFinished =>
        _phaseTracker.LocalPhase == ShutdownPhase.Finished || _phaseTracker.PeersInPhase(ShutdownPhase.Finished).Any();

    private bool IsNeededForQuorum => CurrentConfiguration.IsVoter(_options.Self) && _phaseTracker.Peers.Any()
        && !(HasRunningQuorum(CurrentConfiguration.Voters)
        && (!CurrentConfiguration.IsJoint || HasRunningQuorum(CurrentConfiguration.VotersOutgoing)));

    // Whether to wait for further shutdown notices, because replicas that are stopped together get their signals moments apart. A member that stops
    // alone waits only briefly for responses: members that are down never respond.
    private bool AwaitsMoreAnnouncements => _phaseTracker.Peers.Any(_phaseTracker.IsShuttingDown)
        ? !AreAllPeersStopping && NowTick - _lifecycle.DrainStartTick < _options.ElectionTicks
        : _phaseTracker.PeersInPhase(null).Any() && NowTick - _lifecycle.DrainStartTick < _options.ElectionTicks / 3;

    // Whether the leader must stay for the last backup. If it closed too early, it stays until a successor can take over the backup. Otherwise it
    // waits until no transfer is in progress, it has led for a tick (so that the layer above has noticed), and it has applied the drained members'
    // writes.
    private bool AwaitsFinalBackup => MayBackUpAndStop
        ? !_isFinalLeader && BestLeadershipSuccessor != NodeId.None
        : !_lifecycle.IsStopRequested
            && (requests.LeadershipTransfers.CurrentAttemptTarget != NodeId.None || _termLedAtLastTick != context.Core.Term
                || context.State.AppliedIndex < _commitIndexAtLastPeerDrain);

    private bool AwaitsLeaderShutdown => !HasFinalLeaderFinished && !requests.CatchUpTracker.IsLeaderElectionOverdue
        && (context.Core.Leader == NodeId.None
            ? _phaseTracker.Peers.Any(_phaseTracker.IsShuttingDown)
            : _phaseTracker.IsShuttingDown(context.Core.Leader));

    // The most up-to-date voter that has not closed.
    private NodeId BestLeadershipSuccessor => context.Core.Status.Peers
        .Where(peer => CurrentConfiguration.IsVoter(peer.Peer) && !CurrentConfiguration.IsWitness(peer.Peer)
            && _phaseTracker.PhaseOf(peer.Peer) < ShutdownPhase.Closed)
        .OrderByDescending(static peer => peer.Match).Select(static peer => peer.Peer).FirstOrDefault(NodeId.None);

    /// <inheritdoc cref="ApplicationDrainStartedInput"/>
    public void OnDrainStarted()
    {
        _shutdownTimeoutTick = long.MaxValue;
        _phaseTracker.Announce(ShutdownPhase.Draining);
    }

    /// <inheritdoc cref="ShutdownTimeoutInput"/>
    public void EndGracePeriod() => _shutdownTimeoutTick = Math.Min(_shutdownTimeoutTick, NowTick);

    public void OnAnnouncement(NodeId from, ShutdownAnnouncement announcement)
    {
        if (announcement.Phase > ShutdownPhase.Draining && _phaseTracker.PhaseOf(from) != announcement.Phase)
            _commitIndexAtLastPeerDrain = LogIndex.Max(context.Core.Commit, context.Core.Reported);
        _phaseTracker.OnAnnouncement(from, announcement, responsePhase: _lifecycle.IsStopRequested ? ShutdownPhase.Closed : ShutdownPhase.Running);
    }

    public void Tick()
    {
        _termLedAtLastTick = context.State.Role == Role.Leader ? context.Core.Term : Term.Zero;
        _phaseTracker.ResendAnnouncement();
    }

    /// <summary>Advances the phase, and notifies the others if it has changed.</summary>
    /// <param name="health">The leader's last report. Without a drain, nothing is announced, so only the report shows who is running.</param>
    public void AdvanceShutdown(ClusterHealth? health)
    {
        if (_lifecycle.IsApplicationDrained && !MayBackUpAndStop)
        {
            _runningPeersAtClose = !_lifecycle.IsDraining && health is not null
                ? [.. _phaseTracker.Peers.Except(health.Absent)]
                : [.. _phaseTracker.PeersInPhase(ShutdownPhase.Running)];
        }
        if (_lifecycle.IsApplicationDrained && !MayBackUpAndStop && AwaitsReportedEntries())
            return;
        if (!_lifecycle.IsApplicationDrained || !_lifecycle.IsDraining)
        {
            MayBackUpAndStop |= _lifecycle.IsApplicationDrained;
            return;
        }

        if (MustKeepRunning)
            KeepRunningForQuorum();
        else if (!MayBackUpAndStop || _lifecycle.IsStopRequested)
            (MayBackUpAndStop, _isFinalLeader) = (true, _isFinalLeader || (IsLeader && IsNeededForQuorum));
        if (_phaseTracker.LocalPhase != ShutdownPhase.Draining || IsLeader || requests.Proposals.Count == 0)
            _phaseTracker.Announce(PhaseAfterDrain());
    }

    /// <summary>Reports a stop that leaves running voters without a quorum. A shutdown of all voters is intended, and is not reported.</summary>
    public void ReportIfStopEndsQuorum()
    {
        NodeId[] voters = CurrentConfiguration.Voters.ToArray();
        NodeId[] runningVoters =
        [
            .. _runningPeersAtClose.Union(_phaseTracker.PeersInPhase(ShutdownPhase.Running)).Intersect(voters)
                .Where(voter => !_phaseTracker.IsShuttingDown(voter)),
        ];
        if (voters.Contains(_options.Self) && runningVoters.Length > 0 && 2 * runningVoters.Length <= voters.Length)
            context.Observer.StopEndsQuorum(MemberListFormatter.Format(voters.Except(runningVoters)));
    }

    // A follower may have acknowledged a reported entry, and the last backup has no read barrier that would wait for it.
    private bool AwaitsReportedEntries()
    {
        _reportedAtDrain ??= (context.Core.Reported, NowTick + Math.Min(_options.ElectionTicks, _options.StopTicks / 4));
        return IsLeader && context.State.AppliedIndex < _reportedAtDrain.Value.Index && NowTick < _reportedAtDrain.Value.DeadlineTick;
    }

    private ShutdownPhase PhaseAfterDrain() => !MayBackUpAndStop ? ShutdownPhase.Drained
        : !_isFinalLeader ? ShutdownPhase.Closed
        : _lifecycle.IsStopRequested ? ShutdownPhase.Finished
        : ShutdownPhase.Drained;

    private void KeepRunningForQuorum()
    {
        _isFinalLeader &= !DrainingPeers.Any() && (IsLeader || _phaseTracker.LocalPhase == ShutdownPhase.Finished);
        if (MayBackUpAndStop && _lifecycle.IsStopRequested && !_isFinalLeader && IsLeader
            && requests.LeadershipTransfers.CurrentAttemptTarget == NodeId.None)
            requests.LeadershipTransfers.AttemptTransfer(context.Core, BestLeadershipSuccessor);
        if (_hasLoggedQuorumWait || AwaitsMoreAnnouncements || !DrainingPeers.Any())
            return;
        _hasLoggedQuorumWait = true;
        context.Observer.StopDelayedForQuorum(MemberListFormatter.Format(DrainingPeers));
    }

    private bool HasRunningQuorum(ReadOnlySpan<NodeId> voters) =>
        2 * voters.ToArray().Intersect(_phaseTracker.PeersInPhase(ShutdownPhase.Running)).Count() > voters.Length;
}
