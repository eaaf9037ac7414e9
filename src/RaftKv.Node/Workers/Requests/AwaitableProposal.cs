using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Workers;

/// <summary>An awaitable proposal. The object is pooled, and is reused after its result has been taken.</summary>
internal sealed class AwaitableProposal : ProposalInput
{
    private readonly RequestCompletionSource<CommandResult> _completion;
    private RequestLimiter _limiter = null!;
    private NodeMetrics _metrics = null!;
    private AdmissionTicket? _ticket;
    private int _payloadBytes;
    private long _startTimestamp;
    private bool _completesOnCommit;

    /// <summary>Creates an instance for <see cref="Rent"/>.</summary>
    public AwaitableProposal() => _completion = new RequestCompletionSource<CommandResult>(ReturnToPool);

    public ValueTask<CommandResult> Task => _completion.Task;

    internal override bool CompletesOnCommit => _completesOnCommit;

    /// <summary>Begins a proposal.</summary>
    /// <param name="payload">The command, which is copied.</param>
    /// <param name="limiter">The limit that is released when the proposal ends.</param>
    /// <param name="metrics">Records the outcome and the latency.</param>
    /// <param name="envelopePool">The pool for the copy's buffer, or null to allocate one.</param>
    /// <param name="completesOnCommit">Whether the caller needs no result, so that the proposal may complete on commit.</param>
    public static AwaitableProposal Rent(
        ReadOnlySpan<byte> payload, RequestLimiter limiter, NodeMetrics metrics, EnvelopePool? envelopePool, bool completesOnCommit)
    {
        AwaitableProposal proposal = SharedObjectPool<AwaitableProposal>.Rent();
        proposal.Reset(payload, envelopePool);
        (proposal._limiter, proposal._metrics, proposal._completesOnCommit) = (limiter, metrics, completesOnCommit);
        (proposal._payloadBytes, proposal._startTimestamp) = (payload.Length, metrics.GetStartTimestamp());
        return proposal;
    }

    /// <summary>Lets a token cancel the wait. The proposal itself continues, and still counts against the limit.</summary>
    public void RegisterCancellation(CancellationToken token) => _completion.RegisterCancellation(token);

    /// <summary>Takes over one owner's part of a ticket until the proposal ends, and adopts the ticket's deadline.</summary>
    public void Admit(AdmissionTicket ticket, TimeSpan tickInterval)
    {
        _ticket = ticket;
        TimeoutTicksMax = (int)Math.Clamp(Math.Ceiling(ticket.RemainingTime / tickInterval), 1, int.MaxValue);
    }

    /// <summary>Ends a proposal that was never given to the driver.</summary>
    public void Withdraw(Exception reason)
    {
        _limiter.OnRequestCompleted(_payloadBytes);
        _completion.Fail(reason);
    }

    internal override AdmissionQueue.TimedOutWrite? KeepInWindow() => _ticket!.Queue.KeepTimedOut(_ticket.Sample);

    // The driver no longer tracks the request, so it must complete even if the application's clock throws.
    protected internal override void Succeed(CommandResult result)
    {
        _limiter.OnRequestCompleted(_payloadBytes);
        try
        {
            _ticket!.HasResponse = true;
            _ticket.Dispose();
            _metrics.RecordProposal("applied", _startTimestamp);
        }
        finally
        {
            _completion.Succeed(result);
        }
    }

    protected internal override void Fail(RaftKvException reason)
    {
        _limiter.OnRequestCompleted(_payloadBytes);
        try
        {
            _ticket!.Dispose();
            _metrics.RecordProposal(reason.Outcome == WriteOutcome.NotApplied ? "not_applied" : "unknown", _startTimestamp);
        }
        finally
        {
            _completion.Fail(reason);
        }
    }

    private void ReturnToPool()
    {
        // Do not pool a proposal that completes on commit, because the driver's queue of uncommitted proposals may still refer to it.
        if (_completesOnCommit)
            return;
        ClearEnvelope();
        (_limiter, _metrics) = (null!, null!);
        _ticket = null;
        SharedObjectPool<AwaitableProposal>.Return(this);
    }
}
