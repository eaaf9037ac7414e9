using RaftKv.Node.Driver.Autopilot;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Driver.Shutdown;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>Takes a member through a graceful shutdown.</summary>
internal sealed class MemberStopCoordinator(
    DriverContext context, ServingExecutor executor, PendingNodeRequests requests, MembershipManager membership, MemberAutopilot autopilot,
    ClusterShutdownCoordinator shutdown)
{
    private readonly DriverState _state = context.State;
    private readonly MemberLifecycle _lifecycle = context.Lifecycle;
    private readonly Queue<ApplicationDrainedInput> _closeWaiters = new();
    private long _stopDeadlineTick;

    /// <summary>
    /// Whether a draining member has handed over its leadership and voter role as far as possible, so that no other member needs to connect to it any
    /// more.
    /// </summary>
    public bool HasHandedOverRoles => _lifecycle.HandoverStartTick is { } handoverStartTick
        && (_state.CurrentTick >= _lifecycle.GracePeriodEndTick || IsInRepair
        || (!AwaitsReplacementVoter
            && (autopilot.IsHandOverDone || requests.CatchUpTracker.IsLeaderElectionOverdue
                || _state.CurrentTick - handoverStartTick >= context.Options.StopTicks)));

    // Such a member is not part of the quorum, so it has no role to hand over, and does not wait for others.
    private bool IsInRepair => executor.ActiveRepair is not null;

    // Whether the quorum depends on this voter until a learner replaces it. No learner can do that if all members are shutting down.
    private bool AwaitsReplacementVoter => autopilot.IsNeededForQuorum && !shutdown.AreAllPeersStopping;

    /// <inheritdoc cref="ApplicationDrainStartedInput"/>
    public void OnDrainStarted(long graceTicks, bool defersHandover)
    {
        if (!_lifecycle.IsDraining)
        {
            _lifecycle.BeginDrain(_state.CurrentTick, graceTicks);
            shutdown.OnDrainStarted();
        }
        if (_lifecycle.HandoverStartTick is not null || (defersHandover && _state.Role == Role.Leader))
            return;
        _lifecycle.BeginHandover(_state.CurrentTick);
        if (!IsInRepair)
            autopilot.OnDraining();
    }

    /// <inheritdoc cref="ApplicationDrainedInput"/>
    public void OnDrained(ApplicationDrainedInput closeWaiter)
    {
        _lifecycle.EndDrain();
        _closeWaiters.Enqueue(closeWaiter);
    }

    /// <summary>Advances a joint shutdown.</summary>
    public void AdvanceClusterShutdown()
    {
        if (!_lifecycle.IsApplicationDrained)
            return;
        if (!IsInRepair)
            shutdown.AdvanceShutdown(autopilot.Health);
        while ((IsInRepair || shutdown.MayBackUpAndStop) && _closeWaiters.TryDequeue(out ApplicationDrainedInput? closeWaiter))
            closeWaiter.AllowClose();
    }

    /// <summary>Requests a stop once nothing is in flight, or after a timeout.</summary>
    public void RequestGracefulStop()
    {
        if (_lifecycle.IsStopRequested)
            return;
        _lifecycle.RequestStop();
        _stopDeadlineTick = _state.CurrentTick + context.Options.StopTicks;
        autopilot.OnStopping();
    }

    /// <summary>
    /// Advances a requested stop. Requests that no leader has accepted are rejected, because they could wait for long. The member then waits, in
    /// order, for other members that shut down to drain, for its sent requests to complete, for a learner to replace it as a voter (with automatic
    /// membership), and for the others to have a leader.
    /// </summary>
    public void AdvanceGracefulStop()
    {
        RaftKvException stoppingError = executor.CreateRefusal(NotServingReason.Stopping);
        requests.Proposals.RejectUnsent(stoppingError);
        requests.Reads.RejectUnsent(stoppingError);
        AdvanceClusterShutdown();
        if (shutdown.MustKeepRunning)
        {
            _stopDeadlineTick = _state.CurrentTick + context.Options.StopTicks;
            return;
        }
        bool isExitAllowed = autopilot.IsExitAllowedByLeader || requests.CatchUpTracker.IsLeaderElectionOverdue
            || !membership.Configuration.IsMember(context.Options.Self);
        bool isNeededForQuorum = AwaitsReplacementVoter;
        bool isReadyToStop = requests.Proposals.Count == 0 && requests.Reads.Count == 0 && !isNeededForQuorum
            && (shutdown.IsClusterShutdownComplete || (isExitAllowed && requests.LeadershipTransfers.TryFinishTransferBeforeStop(context.Core)));
        // The host's shutdown timeout ends only the wait for other applications. The wait for a replacement protects the quorum, and goes on.
        bool isOutOfTime = _state.CurrentTick >= _stopDeadlineTick && (!isNeededForQuorum || _state.CurrentTick >= _lifecycle.GracePeriodEndTick);
        if (isReadyToStop || isOutOfTime)
        {
            shutdown.ReportIfStopEndsQuorum();
            executor.Stop(NodeErrorFactory.Stopped());
        }
        else
        {
            requests.MustResubmitToCore |= context.Core.HasReady;
        }
    }
}
