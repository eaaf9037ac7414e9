using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Stops a member, either immediately or gracefully, and rejects later inputs with the reason.</summary>
internal sealed class MemberStopCoordinator(DriverContext context, DriverComponents components)
{
    private readonly PendingNodeRequests _requests = components.Requests;
    private readonly DriverState _state = context.State;
    private readonly Queue<ApplicationDrainedInput> _closeWaiters = new();
    private long? _gracefulStopDeadlineTick;
    private long? _handoverStartTick;
    private long _gracePeriodEndTick;
    private bool _isApplicationDrained;

    /// <summary>Why the member stopped, or null while it runs.</summary>
    public RaftKvException? StopReason { get; private set; }

    /// <summary>Whether a stop was requested.</summary>
    public bool IsStopRequested => _gracefulStopDeadlineTick is not null;

    /// <summary>Whether the application has begun to shut down.</summary>
    public bool IsDraining { get; private set; }

    /// <summary>
    /// Whether a draining member has handed over its leadership and voter role as far as possible, so that no other member needs to connect to it any
    /// more.
    /// </summary>
    public bool HasHandedOverRoles => _handoverStartTick is { } handoverStartTick
        && (_state.CurrentTick >= _gracePeriodEndTick || components.ActiveRepair is not null
        || (!AwaitsReplacementVoter
            && (components.Autopilot.IsHandOverDone || _requests.CatchUpTracker.IsLeaderElectionOverdue
                || _state.CurrentTick - handoverStartTick >= context.Options.StopTicks)));

    /// <inheritdoc cref="ApplicationDrainStartedInput"/>
    public void OnDrainStarted(long graceTicks, bool defersHandover)
    {
        if (!IsDraining)
        {
            IsDraining = true;
            _gracePeriodEndTick = _state.CurrentTick + graceTicks;
            components.ShutdownCoordinator.OnDrainStarted(graceTicks);
        }
        if (_handoverStartTick is not null || (defersHandover && _state.Role == Role.Leader))
            return;
        _handoverStartTick = _state.CurrentTick;
        if (components.ActiveRepair is null)
            components.Autopilot.OnDraining();
    }

    /// <inheritdoc cref="ApplicationDrainedInput"/>
    public void OnDrained(ApplicationDrainedInput closeWaiter)
    {
        _isApplicationDrained = true;
        _closeWaiters.Enqueue(closeWaiter);
        components.ShutdownCoordinator.OnApplicationDrained();
    }

    /// <summary>Advances a joint shutdown. A member that is being repaired is not part of the quorum, so it does not wait for others.</summary>
    public void AdvanceClusterShutdown()
    {
        if (!_isApplicationDrained && !IsStopRequested)
            return;
        if (components.ActiveRepair is null)
            components.ShutdownCoordinator.AdvanceShutdown(components.Autopilot.Health);
        while ((components.ActiveRepair is not null || components.ShutdownCoordinator.MayBackUpAndStop)
            && _closeWaiters.TryDequeue(out ApplicationDrainedInput? closeWaiter))
            closeWaiter.AllowClose();
    }

    /// <summary>Requests a stop once nothing is in flight, or after a timeout.</summary>
    public void RequestGracefulStop()
    {
        _gracefulStopDeadlineTick ??= _state.CurrentTick + context.Options.StopTicks;
        components.Autopilot.OnStopping();
        components.ShutdownCoordinator.OnStopRequested();
    }

    /// <summary>Fails all pending requests and rejects later ones. Idempotent.</summary>
    public void StopImmediately(RaftKvException reason)
    {
        if (StopReason is not null)
            return;
        StopReason = reason;
        // A request leaves its list before it is failed. So if failing one throws, another pass reaches the rest.
        int pendingCount;
        do
        {
            pendingCount = PendingRequestCount;
            UnhandledErrorReporter.RunEach(() => FailRequests(reason));
        }
        while (PendingRequestCount < pendingCount);
        UnhandledErrorReporter.RunEach(() => components.ActiveRepair?.Stop());
        context.Observer.Stopped(reason);
    }

    /// <summary>Stops the member and returns true if this build does not support a configuration's format.</summary>
    public bool StopIfFormatUnsupported(Configuration configuration)
    {
        if (components.Membership.FormatTracker.FindUnsupportedFormatError(configuration) is not { } formatError)
            return false;
        StopImmediately(formatError);
        return true;
    }

    /// <summary>Fails all pending requests and abandons any snapshot fetch.</summary>
    public void FailRequests(RaftKvException reason)
    {
        _requests.FailAll(reason);
        components.Membership.FailPendingRequests(reason);
        components.SnapshotCoordinator.AbandonSnapshotFetch();
    }

    /// <summary>
    /// Advances a requested stop. Requests that no leader has accepted are rejected, because they could wait for long. The member then waits, in
    /// order, for other members that shut down to drain, for its sent requests to complete, for a learner to replace it as a voter (with automatic
    /// membership), and for the others to have a leader.
    /// </summary>
    public void AdvanceGracefulStop()
    {
        RaftKvException stoppingError = new(NodeErrorFactory.Stopping().Message, WriteOutcome.NotApplied, LeaderHint)
        {
            Error = RaftKvError.Stopped,
        };
        _requests.Proposals.RejectUnsent(stoppingError);
        _requests.Reads.RejectUnsent(stoppingError);
        AdvanceClusterShutdown();
        if (components.ShutdownCoordinator.MustKeepRunning)
        {
            _gracefulStopDeadlineTick = _state.CurrentTick + context.Options.StopTicks;
            return;
        }
        bool isExitAllowed = components.Autopilot.IsExitAllowedByLeader || _requests.CatchUpTracker.IsLeaderElectionOverdue
            || !components.Membership.Configuration.IsMember(context.Options.Self);
        bool isNeededForQuorum = AwaitsReplacementVoter;
        bool isReadyToStop = _requests.Proposals.Count == 0 && _requests.Reads.Count == 0 && !isNeededForQuorum
            && (components.ShutdownCoordinator.IsClusterShutdownComplete
                || (isExitAllowed && _requests.LeadershipTransfers.TryFinishTransferBeforeStop(context.Core)));
        if (isReadyToStop || (_state.CurrentTick >= _gracefulStopDeadlineTick && (!isNeededForQuorum || _state.CurrentTick >= _gracePeriodEndTick)))
        {
            components.ShutdownCoordinator.ReportIfStopEndsQuorum();
            StopImmediately(NodeErrorFactory.Stopped());
        }
        else
        {
            _requests.MustResubmitToCore |= context.Core.HasReady;
        }
    }

    /// <summary>Rejects an input that has a waiting caller.</summary>
    public void RejectInput(NodeInput input, RaftKvException reason)
    {
        (input as StateOpenedInput)?.Refuse();
        if (input is RequestInput request)
        {
            request.Fail(new RaftKvException(reason.Message, WriteOutcome.NotApplied, LeaderHint, reason.InnerException)
            {
                Error = reason.Error,
            });
        }
    }

    private int PendingRequestCount => _requests.Count + components.Membership.PendingRequestCount;

    // Whether the quorum depends on this voter until a learner replaces it. No learner can do that if all members are shutting down.
    private bool AwaitsReplacementVoter => components.Autopilot.IsNeededForQuorum && !components.ShutdownCoordinator.AreAllPeersStopping;

    // The leader hint for rejected requests: the current leader, or the transfer target if this member leads.
    private NodeId? LeaderHint
    {
        get
        {
            NodeId leader = _state.Leader == context.Options.Self ? _requests.LeadershipTransfers.CurrentAttemptTarget : _state.Leader;
            return leader == NodeId.None ? null : leader;
        }
    }
}
