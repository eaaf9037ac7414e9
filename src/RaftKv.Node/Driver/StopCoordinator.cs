using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Stops a member, either immediately or gracefully, and rejects later inputs with the reason.</summary>
internal sealed class StopCoordinator(DriverContext context, DriverComponents components)
{
    private readonly PendingNodeRequests _requests = components.Requests;
    private readonly DriverState _state = context.State;
    private readonly Queue<DrainCompletedInput> _closeWaiters = new();
    private long? _deadlineTick;
    private long? _drainStartTick;
    private long _gracePeriodEndTick;

    /// <summary>Why the member stopped, or null while it runs.</summary>
    public RaftKvException? Reason { get; private set; }

    /// <summary>Whether a stop was requested.</summary>
    public bool IsStopRequested => _deadlineTick is not null;

    /// <summary>Whether the application has begun to shut down.</summary>
    public bool IsDraining => _drainStartTick is not null;

    /// <summary>
    /// Whether a draining member has handed over its leadership and voter role as far as possible, so that no other member needs to connect to it any
    /// more.
    /// </summary>
    public bool IsHandedOver => _drainStartTick is { } drainStartTick
        && (_state.CurrentTick >= _gracePeriodEndTick || components.ActiveRepair is not null
        || (!AwaitsReplacement
            && (components.Autopilot.IsHandOverDone || _requests.CatchUp.IsIsolated
                || _state.CurrentTick - drainStartTick >= context.Options.StopTicks)));

    /// <inheritdoc cref="DrainStartedInput"/>
    public void Drain(long graceTicks)
    {
        if (IsDraining)
            return;
        (_drainStartTick, _gracePeriodEndTick) = (_state.CurrentTick, _state.CurrentTick + graceTicks);
        components.Shutdown.Drain(graceTicks);
        if (components.ActiveRepair is null)
            components.Autopilot.OnDraining();
    }

    /// <inheritdoc cref="DrainCompletedInput"/>
    public void OnDrained(DrainCompletedInput closeWaiter)
    {
        _closeWaiters.Enqueue(closeWaiter);
        components.Shutdown.Close();
    }

    /// <summary>Advances a joint shutdown. A member that is being repaired is not part of the quorum, so it does not wait for others.</summary>
    public void AdvanceShutdown()
    {
        if (components.ActiveRepair is null)
            components.Shutdown.AdvanceShutdown();
        while ((components.ActiveRepair is not null || components.Shutdown.MayClose)
            && _closeWaiters.TryDequeue(out DrainCompletedInput? closeWaiter))
            closeWaiter.AllowClose();
    }

    /// <summary>Requests a stop once nothing is in flight, or after a timeout.</summary>
    public void RequestStop()
    {
        _deadlineTick ??= _state.CurrentTick + context.Options.StopTicks;
        components.Autopilot.OnStopping();
        components.Shutdown.Stop();
    }

    /// <summary>Fails all pending requests and rejects later ones. Idempotent.</summary>
    public void Stop(RaftKvException reason)
    {
        if (Reason is not null)
            return;
        Reason = reason;
        FailRequests(reason);
        components.ActiveRepair?.Stop();
        context.Observer.Stopped(reason);
    }

    /// <summary>Stops the member and returns true if this build does not support a configuration's format.</summary>
    public bool StopIfUnsupported(Configuration configuration)
    {
        if (components.Membership.FormatTracker.CheckSupported(configuration) is not { } refusal)
            return false;
        Stop(refusal);
        return true;
    }

    /// <summary>Fails all pending requests and abandons any snapshot fetch.</summary>
    public void FailRequests(RaftKvException reason)
    {
        _requests.FailAll(reason);
        components.Membership.Stop(reason);
        components.SnapshotCoordinator.Stop();
    }

    /// <summary>
    /// Advances a requested stop. Requests that no leader has accepted are rejected, because they could wait for long. The member then waits, in
    /// order, for other members that shut down to drain, for its sent requests to complete, for a learner to replace it as a voter (with automatic
    /// membership), and for the others to have a leader.
    /// </summary>
    public void AdvanceStop()
    {
        RaftKvException refusal = new(StopReasons.Stopping().Message, WriteOutcome.NotApplied, LeaderHint)
        {
            Error = RaftKvError.Stopped,
        };
        _requests.Proposals.RefuseUnsent(refusal);
        _requests.Reads.RefuseUnsent(refusal);
        AdvanceShutdown();
        if (components.Shutdown.MustKeepRunning)
        {
            _deadlineTick = _state.CurrentTick + context.Options.StopTicks;
            return;
        }
        bool mayExit = components.Autopilot.MayExit || _requests.CatchUp.IsIsolated
            || !components.Membership.Configuration.IsMember(context.Options.Self);
        bool isNeededForQuorum = AwaitsReplacement;
        bool canStop = _requests.Proposals.Count == 0 && _requests.Reads.Count == 0 && !isNeededForQuorum
            && (components.Shutdown.IsComplete || (mayExit && _requests.LeadershipTransfers.TryFinishForStop(context.Core)));
        if (canStop || (_state.CurrentTick >= _deadlineTick && (!isNeededForQuorum || _state.CurrentTick >= _gracePeriodEndTick)))
            Stop(StopReasons.Stopped());
        else
            _requests.MustResubmit |= context.Core.HasReady;
    }

    /// <summary>Rejects an input that has a waiting caller.</summary>
    public void Refuse(NodeInput input, RaftKvException reason)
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

    // Whether the quorum depends on this voter until a learner replaces it. No learner can do that if all members are shutting down.
    private bool AwaitsReplacement => components.Autopilot.IsNeededForQuorum && !components.Shutdown.AreAllStopping;

    // The leader hint for rejected requests: the current leader, or the transfer target if this member leads.
    private NodeId? LeaderHint
    {
        get
        {
            NodeId leader = _state.Leader == context.Options.Self ? _requests.LeadershipTransfers.Target : _state.Leader;
            return leader == NodeId.None ? null : leader;
        }
    }
}
