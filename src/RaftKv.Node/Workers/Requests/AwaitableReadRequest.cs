using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Workers;

/// <summary>An awaitable read. The object is pooled, and is reused after the wait has ended.</summary>
internal sealed class AwaitableReadRequest : ReadInput
{
    private readonly RequestCompletionSource<bool> _completion;
    private RequestLimiter _limiter = null!;
    private NodeMetrics _metrics = null!;
    private long _startTimestamp;

    /// <summary>Creates an instance for <see cref="Rent"/>.</summary>
    public AwaitableReadRequest() => _completion = new RequestCompletionSource<bool>(ReturnToPool);

    public ValueTask Task => _completion.VoidTask;

    /// <summary>Begins a read.</summary>
    /// <param name="limiter">The limit that is released when the read ends.</param>
    /// <param name="metrics">Records the outcome and the latency.</param>
    public static AwaitableReadRequest Rent(RequestLimiter limiter, NodeMetrics metrics)
    {
        AwaitableReadRequest readRequest = SharedObjectPool<AwaitableReadRequest>.Rent();
        readRequest.Reset();
        (readRequest._limiter, readRequest._metrics, readRequest._startTimestamp) = (limiter, metrics, metrics.GetStartTimestamp());
        return readRequest;
    }

    /// <summary>Lets a token cancel the wait.</summary>
    public void RegisterCancellation(CancellationToken token) => _completion.RegisterCancellation(token);

    // The driver no longer tracks the request, so it must complete even if the application's clock throws.
    protected internal override void Succeed()
    {
        _limiter.OnRequestCompleted(0);
        try
        {
            _metrics.RecordRead("confirmed", _startTimestamp);
        }
        finally
        {
            _completion.Succeed(true);
        }
    }

    protected internal override void Fail(RaftKvException reason)
    {
        _limiter.OnRequestCompleted(0);
        try
        {
            _metrics.RecordRead("failed", _startTimestamp);
        }
        finally
        {
            _completion.Fail(reason);
        }
    }

    private void ReturnToPool()
    {
        (_limiter, _metrics) = (null!, null!);
        SharedObjectPool<AwaitableReadRequest>.Return(this);
    }
}
