using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Writing;

/// <summary>Streams the small writes of all callers to one endpoint. Concurrent writes are batched into one message.</summary>
/// <remarks>A proxy may send each call to another member, so a stream can be stuck while its connection works.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The source of tokens has a timer only until it is canceled.")]
internal sealed class ClientWriteStream
{
    /// <summary>The maximum size of a streamed write.</summary>
    public const int StreamedWriteBytesMax = 16 * 1024;

    /// <summary>The smallest response limit that allows streaming, because one response carries the results of many writes.</summary>
    public const int RequiredResponseLimitBytes = 1024 * 1024;

    // The maximum overhead of a write in a message, including its ID.
    private const int FramingBytesPerWriteMax = 24;

    // The queue is bounded indirectly: each write holds a session slot, and a stalled endpoint gets no new writes. The sender wakes on the caller's
    // thread, and immediately moves to the scheduler.
    private readonly Channel<StreamedWriteAttempt> _sendQueue = Channel.CreateUnbounded<StreamedWriteAttempt>(
        new() { AllowSynchronousContinuations = true });
    private readonly Scheduler _scheduler;
    private readonly Dictionary<long, StreamedWriteAttempt> _inFlightWrites = [];
    private readonly Lock _lock = new();
    private readonly int _timeoutMs;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _abortSource;
    private readonly OptionalTimestamp _waitingSince = new();
    private volatile bool _isClosed;

    /// <summary>Begins a stream.</summary>
    /// <param name="connection">The endpoint.</param>
    /// <param name="headers">The request headers, including the user's token.</param>
    /// <param name="timeout">The timeout of a write.</param>
    /// <param name="time">The client's clock, whose scheduler runs the stream.</param>
    /// <param name="clientClosedToken">Canceled when the client is closed.</param>
    public ClientWriteStream(
        EndpointConnection connection, Metadata headers, TimeSpan timeout, TimeProvider time, CancellationToken clientClosedToken)
    {
        Headers = headers;
        _time = time;
        _scheduler = Scheduler.FromTimeProvider(time);
        _abortSource = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        _timeoutMs = (int)Math.Clamp(timeout.TotalMilliseconds, 1, int.MaxValue);
        // The stream outlives the caller that starts it, so it must not become part of that caller's trace.
        _scheduler.Post(() => _ = RunAsync(connection, clientClosedToken));
    }

    public Metadata Headers { get; }

    /// <summary>Whether the stream should get more writes.</summary>
    public bool IsUsable => !_isClosed && !IsStalled;

    // A write's timeout also covers the time before it was queued, so the write that shows the stall gives up a little earlier.
    private bool IsStalled => _waitingSince.Elapsed(_time) >= TimeSpan.FromMilliseconds(_timeoutMs * 0.9);

    /// <summary>Queues a write; false when the stream is closed.</summary>
    public bool TryEnqueue(StreamedWriteAttempt write)
    {
        if (!_waitingSince.IsSet)
            _waitingSince.SetToNowIfUnset(_time);
        return _sendQueue.Writer.TryWrite(write);
    }

    /// <summary>Ends the stream after its pending writes. The writes of a stalled stream fail at once, so that they can still be retried.</summary>
    public void Retire()
    {
        Close();
#pragma warning disable RS0030 // This source was created with the client's clock.
        _abortSource.CancelAfter(IsStalled ? 0 : _timeoutMs);
#pragma warning restore RS0030
    }

    private void Close()
    {
        _isClosed = true;
        _sendQueue.Writer.TryComplete();
    }

    private async Task RunAsync(EndpointConnection connection, CancellationToken clientClosedToken)
    {
        TraceSuppressor.Suppress();
        Status endStatus = new(StatusCode.Unavailable, "The server closed the write stream.");
        Task sendTask = Task.CompletedTask;
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(clientClosedToken, _abortSource.Token);
        try
        {
            using AsyncDuplexStreamingCall<WriteBatch, ResultBatch> call = connection.WritesClient.Stream(
                Headers, cancellationToken: cancellation.Token);
            // Wait for the server's first message before sending, so that a rejected stream leaves no write with an unknown outcome.
            if (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                sendTask = SendQueuedWritesAsync(call.RequestStream);
                while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
                    DeliverResults(call.ResponseStream.Current);
            }
        }
        catch (Exception e)
        {
            // A broken stream does not always come with a status. Every pending write is failed below.
            endStatus = (e as RpcException)?.Status ?? new Status(StatusCode.Unavailable, e.Message, e);
        }
        Close();
        while (_sendQueue.Reader.TryRead(out StreamedWriteAttempt? unsentWrite))
            unsentWrite.FailOnStreamEnd(endStatus);
        // Ignore the sender's failure, because the reader has seen the same end of the call.
        await sendTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (StreamedWriteAttempt inFlightWrite in _inFlightWrites.Values)
            inFlightWrite.FailOnStreamEnd(endStatus);
    }

    private async Task SendQueuedWritesAsync(IClientStreamWriter<WriteBatch> requestStream)
    {
        WriteBatch batch = new();
        long lastWriteId = 0;
        while (await _sendQueue.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            // Callers whose writes completed together tend to write again together. Yield, so that they join this batch.
            await new SchedulerYieldAwaitable(_scheduler);
            FillBatch(batch, ref lastWriteId);
            if (batch.Writes.Count > 0)
                await requestStream.WriteAsync(batch).ConfigureAwait(false);
            batch.Writes.Clear();
        }
        await requestStream.CompleteAsync().ConfigureAwait(false);
    }

    private void FillBatch(WriteBatch batch, ref long lastWriteId)
    {
        lock (_lock)
        {
            int firstTimeoutMs = batch.TimeoutMs = 0;
            // The loop adds a write before it knows that the write fits, so reserve space for one write of the maximum size.
            for (int bytesLeft = SessionWriteLimits.BatchBytesMax - StreamedWriteBytesMax - (2 * FramingBytesPerWriteMax);
                bytesLeft >= 0 && batch.Writes.Count < SessionWriteLimits.BatchWritesMax && CanNextWriteJoin(firstTimeoutMs)
                    && _sendQueue.Reader.TryRead(out StreamedWriteAttempt? nextWrite);)
            {
                if (!nextWrite.TryClaimForSending())
                    continue;
                firstTimeoutMs = batch.Writes.Count == 0 ? nextWrite.TimeoutMs : firstTimeoutMs;
                batch.TimeoutMs = Math.Max(batch.TimeoutMs, nextWrite.TimeoutMs);
                nextWrite.Write.Id = ++lastWriteId;
                _inFlightWrites.Add(lastWriteId, nextWrite);
                batch.Writes.Add(nextWrite.Write);
                bytesLeft -= nextWrite.SizeBytes + FramingBytesPerWriteMax;
            }
        }
    }

    // A batch has one timeout, by which the server decides how long its writes may wait.
    private bool CanNextWriteJoin(int firstTimeoutMs) => firstTimeoutMs == 0
        || (_sendQueue.Reader.TryPeek(out StreamedWriteAttempt? nextWrite) && Math.Abs(nextWrite.TimeoutMs - firstTimeoutMs) <= firstTimeoutMs / 10);

    private void DeliverResults(ResultBatch batch)
    {
        _waitingSince.Clear();
        lock (_lock)
        {
            foreach (SessionResult result in batch.Results)
            {
                // The member may be cut off. A new stream can reach another one, and a member without a leader refuses it.
                if ((StatusCode?)result.Failure?.Code is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
                    _isClosed = true;
                if (_inFlightWrites.Remove(result.Id, out StreamedWriteAttempt? write))
                    write.Complete(result);
            }
        }
    }
}
