using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Writing;

/// <summary>Streams the small writes of all callers to one endpoint. Concurrent writes are batched into one message.</summary>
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
    private volatile bool _isClosed;

    /// <summary>Begins a stream.</summary>
    /// <param name="connection">The endpoint.</param>
    /// <param name="headers">The request headers, including the user's token.</param>
    /// <param name="timeout">The timeout of a write.</param>
    /// <param name="scheduler">Runs the stream.</param>
    /// <param name="clientClosedToken">Canceled when the client is closed.</param>
    public ClientWriteStream(
        EndpointConnection connection, Metadata headers, TimeSpan timeout, Scheduler scheduler, CancellationToken clientClosedToken)
    {
        Headers = headers;
        _scheduler = scheduler;
        _timeoutMs = (int)Math.Clamp(timeout.TotalMilliseconds, 1, int.MaxValue);
        // The stream outlives the caller that starts it, so it must not become part of that caller's trace.
        scheduler.Post(() => _ = RunAsync(connection, clientClosedToken));
    }

    public Metadata Headers { get; }

    /// <summary>Whether the stream accepts no more writes.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Queues a write; false when the stream is closed.</summary>
    public bool TryEnqueue(StreamedWriteAttempt write) => _sendQueue.Writer.TryWrite(write);

    /// <summary>Stops accepting writes. The stream ends when the pending writes have their results.</summary>
    public void Close()
    {
        _isClosed = true;
        _sendQueue.Writer.TryComplete();
    }

    private async Task RunAsync(EndpointConnection connection, CancellationToken clientClosedToken)
    {
        TraceSuppressor.Suppress();
        Status endStatus = new(StatusCode.Unavailable, "The server closed the write stream.");
        Task sendTask = Task.CompletedTask;
        try
        {
            using AsyncDuplexStreamingCall<WriteBatch, ResultBatch> call = connection.WritesClient.Stream(
                Headers, cancellationToken: clientClosedToken);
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
        WriteBatch batch = new() { TimeoutMs = _timeoutMs };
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
            // The loop adds a write before it knows that the write fits, so reserve space for one write of the maximum size.
            for (int bytesLeft = SessionWriteLimits.BatchBytesMax - StreamedWriteBytesMax - (2 * FramingBytesPerWriteMax);
                bytesLeft >= 0 && batch.Writes.Count < SessionWriteLimits.BatchWritesMax
                    && _sendQueue.Reader.TryRead(out StreamedWriteAttempt? nextWrite);)
            {
                if (!nextWrite.TryClaimForSending())
                    continue;
                nextWrite.Write.Id = ++lastWriteId;
                _inFlightWrites.Add(lastWriteId, nextWrite);
                batch.Writes.Add(nextWrite.Write);
                bytesLeft -= nextWrite.SizeBytes + FramingBytesPerWriteMax;
            }
        }
    }

    private void DeliverResults(ResultBatch batch)
    {
        lock (_lock)
        {
            foreach (SessionResult result in batch.Results)
            {
                if (_inFlightWrites.Remove(result.Id, out StreamedWriteAttempt? write))
                    write.Complete(result);
            }
        }
    }
}
