using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Stops a member, either immediately or gracefully, and rejects later inputs with the reason.</summary>
internal sealed class StopCoordinator(DriverContext context, DriverComponents parts)
{
    private readonly PendingNodeRequests _requests = parts.Requests;
    private readonly DriverState _state = context.State;
    private readonly Queue<DrainCompletedInput> _closeWaiters = new();
    private long? _deadlineTick;
    private long? _drainingSince;
    private long _graceEndsAt;

    /// <summary>Why the member stopped, or null while it runs.</summary>
    public RaftKvException? Reason { get; private set; }

    /// <summary>Whether a stop was requested.</summary>
    public bool IsStopRequested => _deadlineTick is not null;

    /// <summary>Whether the application has begun to shut down.</summary>
    public bool IsDraining => _drainingSince is not null;

    /// <summary>
    /// Whether a draining member has handed over its leadership and voter role as far as possible, so that no other member needs to connect to it any
    /// more.
    /// </summary>
    public bool IsHandedOver => _drainingSince is { } since && (_state.Tick >= _graceEndsAt || parts.Repair is not null
        || (!AwaitsReplacement
            && (parts.Autopilot.IsHandOverDone || _requests.CatchUp.IsIsolated || _state.Tick - since >= context.Options.StopTicks)));

    /// <inheritdoc cref="DrainStartedInput"/>
    public void Drain(long graceTicks)
    {
        if (IsDraining)
            return;
        (_drainingSince, _graceEndsAt) = (_state.Tick, _state.Tick + graceTicks);
        parts.Shutdown.Drain(graceTicks);
        if (parts.Repair is null)
            parts.Autopilot.OnDraining();
    }

    /// <inheritdoc cref="DrainCompletedInput"/>
    public void OnDrained(DrainCompletedInput drained)
    {
        _closeWaiters.Enqueue(drained);
        parts.Shutdown.Close();
    }

    /// <summary>Advances a joint shutdown. A member that is being repaired is not part of the quorum, so it does not wait for others.</summary>
    public void AdvanceShutdown()
    {
        if (parts.Repair is null)
            parts.Shutdown.Advance();
        while ((parts.Repair is not null || parts.Shutdown.MayClose) && _closeWaiters.TryDequeue(out DrainCompletedInput? drained))
            drained.AllowClose();
    }

    /// <summary>Requests a stop once nothing is in flight, or after a timeout.</summary>
    public void RequestStop()
    {
        _deadlineTick ??= _state.Tick + context.Options.StopTicks;
        parts.Autopilot.OnStopping();
        parts.Shutdown.Stop();
    }

    /// <summary>Fails all pending requests and rejects later ones. Idempotent.</summary>
    public void Stop(RaftKvException reason)
    {
        if (Reason is not null)
            return;
        Reason = reason;
        FailRequests(reason);
        parts.Repair?.Stop();
        context.Observer.Stopped(reason);
    }

    /// <summary>Stops the member and returns true if this build does not support a configuration's format.</summary>
    public bool StopIfUnsupported(Configuration configuration)
    {
        if (parts.Membership.Formats.CheckSupported(configuration) is not { } refusal)
            return false;
        Stop(refusal);
        return true;
    }

    /// <summary>Fails all pending requests and abandons any snapshot fetch.</summary>
    public void FailRequests(RaftKvException reason)
    {
        _requests.FailAll(reason);
        parts.Membership.Stop(reason);
        parts.SnapshotTransfer.Stop();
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
        if (parts.Shutdown.MustKeepRunning)
        {
            _deadlineTick = _state.Tick + context.Options.StopTicks;
            return;
        }
        bool isReleased = parts.Autopilot.MayExit || _requests.CatchUp.IsIsolated || !parts.Membership.Configuration.IsMember(context.Options.Self);
        bool isNeededForQuorum = AwaitsReplacement;
        bool canStop = _requests.Proposals.Count == 0 && _requests.Reads.Count == 0 && !isNeededForQuorum
            && (parts.Shutdown.IsComplete || (isReleased && _requests.HandOver.TryFinishForStop(context.Core)));
        if (canStop || (_state.Tick >= _deadlineTick && (!isNeededForQuorum || _state.Tick >= _graceEndsAt)))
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
    private bool AwaitsReplacement => parts.Autopilot.IsNeededForQuorum && !parts.Shutdown.AreAllStopping;

    // The leader hint for rejected requests: the current leader, or the transfer target if this member leads.
    private NodeId? LeaderHint
    {
        get
        {
            NodeId leader = _state.Leader == context.Options.Self ? _requests.HandOver.Target : _state.Leader;
            return leader == NodeId.None ? null : leader;
        }
    }
}
