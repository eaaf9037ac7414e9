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
    private readonly StateAudit? _audit;
    private bool _mustPump = true;
    private bool _isIdle;
    private long _readyNumber;
    private string? _fault;

    public ProtocolRunner(RaftOptions options, RaftRestore restored, SplittableRandom random)
    {
        try
        {
            _protocol = new Protocol(options, restored, random);
            _audit = options.Audit ? new StateAudit(_protocol) : null;
            _audit?.Run();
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
            if (_isIdle)
                return false;
            Pump();
            bool hasReady = !_protocol.Outbox.IsEmpty || (_fault is null && (_protocol.HasUnwritten || _protocol.HasPage));
            _isIdle = !hasReady;
            return hasReady;
        }
    }

    public RaftStatus Status => StatusReport.Of(_protocol, _dispatcher.RefusedCount, _fault);

    public Protocol Protocol => _protocol;

    public bool IsFaulted => _fault is not null;

    public void Tick()
    {
        if (_fault is not null)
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
            Fault(violation);
        }
        MarkDirty();
    }

    public HeartbeatResponse? RespondWhileInstalling(Heartbeat heartbeat) => IsFaulted ? null : _dispatcher.RespondWhileInstalling(heartbeat);

    public ReceiveStatus Receive(Message message)
    {
        if (_fault is not null)
            return ReceiveStatus.Faulted;
        MarkDirty();
        try
        {
            return _dispatcher.Receive(message);
        }
        catch (InvariantViolationException violation)
        {
            Fault(violation);
            return ReceiveStatus.Faulted;
        }
    }

    public void Persisted(long readyNumber)
    {
        if (_fault is not null)
            return;
        ArgumentOutOfRangeException.ThrowIfGreaterThan(readyNumber, _readyNumber);
        _isIdle = false;
        try
        {
            // A completed write usually causes no messages, and entries to apply are found without a pump.
            _mustPump |= _protocol.Persisted(readyNumber);
        }
        catch (InvariantViolationException violation)
        {
            Fault(violation);
        }
    }

    public void Applied(LogIndex index)
    {
        if (_fault is not null)
            return;
        try
        {
            // There is new work only if the apply limit was delaying entries.
            if (_protocol.Applier.ReportApplied(index))
                MarkDirty();
        }
        catch (InvariantViolationException violation)
        {
            Fault(violation);
        }
    }

    public Ready TakeReady()
    {
        Pump();
        Audit();
        Ready ready = _protocol.Outbox.Take(++_readyNumber);
        if (_fault is null)
            _protocol.Complete(ready);
        return ready;
    }

    public void Limit(in EntryLimits limits)
    {
        if (_fault is null && limits != _protocol.Limits && _protocol.Limit(limits))
            MarkDirty();
    }

    /// <summary>Wakes the group if it is quiesced, and passes a request to the current role.</summary>
    /// <param name="input">The request's argument, passed separately to avoid allocating a closure.</param>
    /// <param name="request">The request.</param>
    /// <param name="faulted">The result to return if the member is faulted.</param>
    public TResult Request<TInput, TResult>(TInput input, Func<RoleState, TInput, TResult> request, TResult faulted)
        where TInput : allows ref struct
    {
        if (_fault is not null)
            return faulted;
        MarkDirty();
        try
        {
            _protocol.Quiescence.RecordActivity();
            return request(_protocol.Role, input);
        }
        catch (InvariantViolationException violation)
        {
            Fault(violation);
            return faulted;
        }
    }

    public TResult Request<TResult>(Func<RoleState, TResult> request, TResult faulted) =>
        Request(request, static (role, callback) => callback(role), faulted);

    /// <summary>Reports an external event to the protocol.</summary>
    public void Report<TInput>(TInput input, Action<Protocol, TInput> report)
    {
        if (_fault is not null)
            return;
        MarkDirty();
        try
        {
            report(_protocol, input);
        }
        catch (InvariantViolationException violation)
        {
            Fault(violation);
        }
    }

    public void Report(Action<Protocol> report) => Report(report, static (protocol, callback) => callback(protocol));

    // Notes that an input arrived. Output is computed on demand, so that inputs that arrive together share one Ready.
    private void MarkDirty()
    {
        _mustPump = true;
        _isIdle = false;
    }

    private void Pump()
    {
        if (!_mustPump || _fault is not null)
            return;
        _mustPump = false;
        try
        {
            _protocol.Pump();
        }
        catch (InvariantViolationException violation)
        {
            Fault(violation);
        }
    }

    private void Audit()
    {
        if (_audit is null || _fault is not null)
            return;
        try
        {
            _audit.Run();
        }
        catch (InvariantViolationException violation)
        {
            Fault(violation);
        }
    }

    private void Fault(InvariantViolationException violation)
    {
        _fault = $"{violation.Message} [{StatusReport.Summarize(_protocol)}]";
        _isIdle = false;
        _protocol.Outbox.Clear();
        _protocol.Outbox.Add(new CoreFaulted { Term = _protocol.Term, Reason = _fault });
    }
}
