using RaftKv.Raft.Messages;
using RaftKv.Raft.Roles;

namespace RaftKv.Raft;

/// <summary>
/// Feeds the inputs of <see cref="RaftCore"/> to the protocol, and collects the output. It catches invariant violations, after which the member is
/// faulted and ignores all input.
/// </summary>
internal sealed class ProtocolRunner
{
    private readonly Protocol _protocol;
    private readonly MessageDispatcher _dispatcher;
    private readonly ProtocolInvariantChecker? _invariantChecker;
    private bool _mustPump = true;
    private bool _isKnownToHaveNoReady;
    private long _lastReadyNumber;
    private string? _faultReason;

    public ProtocolRunner(RaftOptions options, RaftRestore restored, SplittableRandom random)
    {
        try
        {
            _protocol = new Protocol(options, restored, random);
            _invariantChecker = options.Audit ? new ProtocolInvariantChecker(_protocol) : null;
            _invariantChecker?.Run();
        }
        catch (InvariantViolationException violation)
        {
            throw new ArgumentException(
                $"The Raft state that was loaded from storage is inconsistent: {violation.Message}", nameof(restored), violation);
        }
        _dispatcher = new MessageDispatcher(_protocol);
    }

    public bool HasReady
    {
        get
        {
            if (_isKnownToHaveNoReady)
                return false;
            Pump();
            bool hasReady = !_protocol.Outbox.IsEmpty || (_faultReason is null && (_protocol.HasUnwrittenState || _protocol.HasApplyBatch));
            _isKnownToHaveNoReady = !hasReady;
            return hasReady;
        }
    }

    public RaftStatus Status => RaftStatusFactory.Create(_protocol, _dispatcher.InvalidMessageCount, _faultReason);

    public Protocol Protocol => _protocol;

    public bool IsFaulted => _faultReason is not null;

    public void Tick()
    {
        if (_faultReason is not null)
            return;
        if (_protocol.Quiescence.IsQuiesced)
        {
            _protocol.Tick();
            return;
        }
        try
        {
            _protocol.Tick();
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
        }
        MarkInputArrived();
    }

    public HeartbeatResponse? RespondDuringSnapshotInstall(Heartbeat heartbeat) =>
        IsFaulted ? null : _dispatcher.RespondDuringSnapshotInstall(heartbeat);

    public ReceiveStatus Receive(Message message)
    {
        if (_faultReason is not null)
            return ReceiveStatus.Faulted;
        MarkInputArrived();
        try
        {
            return _dispatcher.Receive(message);
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
            return ReceiveStatus.Faulted;
        }
    }

    public void OnPersisted(long readyNumber)
    {
        if (_faultReason is not null)
            return;
        if (readyNumber > _lastReadyNumber)
        {
            throw new ArgumentOutOfRangeException(
                nameof(readyNumber), readyNumber, $"The loop has taken only {_lastReadyNumber} Readys. Pass the Ready.Number of one from this core.");
        }
        _isKnownToHaveNoReady = false;
        try
        {
            // A completed write usually causes no messages, and entries to apply are found without a pump.
            _mustPump |= _protocol.OnPersisted(readyNumber);
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
        }
    }

    public void OnApplied(LogIndex index)
    {
        if (_faultReason is not null)
            return;
        try
        {
            // There is new work only if the apply limit was delaying entries.
            if (_protocol.ApplyFlow.ReportApplied(index))
                MarkInputArrived();
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
        }
    }

    public Ready TakeReady()
    {
        Pump();
        CheckInvariants();
        Ready ready = _protocol.Outbox.TakeReady(++_lastReadyNumber);
        if (_faultReason is null)
            _protocol.FillReady(ready);
        return ready;
    }

    public void SetLimits(in EntryLimits limits)
    {
        if (_faultReason is null && limits != _protocol.Limits && _protocol.SetLimits(limits))
            MarkInputArrived();
    }

    /// <summary>Wakes the group if it is quiesced, and passes a request to the current role.</summary>
    /// <param name="input">The request's argument, passed separately to avoid allocating a closure.</param>
    /// <param name="request">The request.</param>
    /// <param name="faultedResult">The result to return if the member is faulted.</param>
    public TResult RunRequestOnCurrentRole<TInput, TResult>(TInput input, Func<RaftRoleBase, TInput, TResult> request, TResult faultedResult)
        where TInput : allows ref struct
    {
        if (_faultReason is not null)
            return faultedResult;
        MarkInputArrived();
        try
        {
            _protocol.Quiescence.RecordActivity();
            return request(_protocol.Role, input);
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
            return faultedResult;
        }
    }

    public TResult RunRequestOnCurrentRole<TResult>(Func<RaftRoleBase, TResult> request, TResult faultedResult) =>
        RunRequestOnCurrentRole(request, static (role, callback) => callback(role), faultedResult);

    /// <summary>Reports an external event to the protocol.</summary>
    public void ReportEvent<TInput>(TInput input, Action<Protocol, TInput> applyEvent)
    {
        if (_faultReason is not null)
            return;
        MarkInputArrived();
        try
        {
            applyEvent(_protocol, input);
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
        }
    }

    public void ReportEvent(Action<Protocol> applyEvent) => ReportEvent(applyEvent, static (protocol, callback) => callback(protocol));

    // Notes that an input arrived. Output is computed on demand, so that inputs that arrive together share one Ready.
    private void MarkInputArrived()
    {
        _mustPump = true;
        _isKnownToHaveNoReady = false;
    }

    private void Pump()
    {
        if (!_mustPump || _faultReason is not null)
            return;
        _mustPump = false;
        try
        {
            _protocol.EmitPendingOutput();
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
        }
    }

    private void CheckInvariants()
    {
        if (_invariantChecker is null || _faultReason is not null)
            return;
        try
        {
            _invariantChecker.Run();
        }
        catch (InvariantViolationException violation)
        {
            MarkFaulted(violation);
        }
    }

    private void MarkFaulted(InvariantViolationException violation)
    {
        _faultReason = $"{violation.Message} [{RaftStatusFactory.Summarize(_protocol)}]";
        _isKnownToHaveNoReady = false;
        _protocol.Outbox.Clear();
        _protocol.Outbox.Add(new CoreFaulted { Term = _protocol.Term, Reason = _faultReason });
    }
}
