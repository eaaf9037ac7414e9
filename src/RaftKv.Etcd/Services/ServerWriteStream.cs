using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Services;

/// <summary>Serves one client's stream of writes. It starts each write on arrival, and sends the finished results in batches.</summary>
/// <param name="requests">The client's messages.</param>
/// <param name="responses">The messages to the client.</param>
/// <param name="context">The stream's call.</param>
/// <param name="memoryPool">The memory pool for requests. The stream is not read while a message waits for memory.</param>
/// <param name="time">The clock.</param>
/// <param name="runWrite">Runs a write, with its deadline.</param>
internal sealed class ServerWriteStream(
    IAsyncStreamReader<WriteBatch> requests, IServerStreamWriter<ResultBatch> responses, ServerCallContext context, MemoryReservationPool memoryPool,
    TimeProvider time, Func<SessionWrite, DateTime, CancellationToken, Task<SessionResult>> runWrite) : IDisposable
{
    private const int InFlightWritesMax = 4096;

    // A pending write uses about this many times its size in memory: as bytes, a message, a command, a proposal and the objects that await it.
    private const int MemoryPerRequestByte = 12;
    private const int WriteOverheadBytes = 1024;

    private static readonly Status InvalidBatchStatus = new(
        StatusCode.InvalidArgument,
        $"raftkv: a message has at most {SessionWriteLimits.BatchWritesMax} writes and {SessionWriteLimits.BatchBytesMax} bytes, and asks for no "
        + "pairs");

    // _inFlightPermits bounds this queue. Permits are released as results are sent, so the server stops reading from a client that reads no results.
    private readonly Channel<SessionResult> _results = Channel.CreateUnbounded<SessionResult>(new UnboundedChannelOptions { SingleReader = true });
    private readonly SemaphoreSlim _inFlightPermits = new(InFlightWritesMax);

    // The number of batches in flight, plus one while the request stream is being read.
    private int _activeBatchAndReaderCount = 1;

    /// <summary>
    /// Serves the stream until the client closes it or the token is canceled. In both cases, the writes in flight still get their results.
    /// </summary>
    public async Task ServeAsync(CancellationToken stoppingToken)
    {
        // The stream can last for days, so its writes must not become part of its trace.
        GuardedActivity.Current = null;
        await responses.WriteAsync(new ResultBatch(), CancellationToken.None).ConfigureAwait(false);
        Task sendTask = SendResultsAsync();
        try
        {
            while (await requests.MoveNext(stoppingToken).ConfigureAwait(false))
                await StartBatchAsync(requests.Current, stoppingToken).ConfigureAwait(false);
        }
        finally
        {
            OnBatchOrReaderFinished();
            // Wait for all writes. They read the call's headers, which Kestrel reuses for another call once this one ends.
            await sendTask.ConfigureAwait(false);
        }
    }

    public void Dispose() => _inFlightPermits.Dispose();

    private static SessionResult FailureResult(SessionWrite write, RpcException error) =>
        new() { Id = write.Id, Failure = new WriteFailure { Code = (int)error.StatusCode, Message = error.Status.Detail } };

    private async Task StartBatchAsync(WriteBatch batch, CancellationToken stoppingToken)
    {
        int batchBytes = batch.CalculateSize();
        if (batch.Writes.Count > SessionWriteLimits.BatchWritesMax || batchBytes > SessionWriteLimits.BatchBytesMax || batch.TimeoutMs < 0
            || !batch.Writes.All(SessionWriteLimits.ReturnsNoKeyValues))
        {
            throw InvalidBatchStatus.ToException();
        }
        long receivedAt = time.GetTimestamp();
        for (int permitCount = 0; permitCount < batch.Writes.Count; permitCount++)
            await _inFlightPermits.WaitAsync(stoppingToken).ConfigureAwait(false);
        long costBytes = ((long)MemoryPerRequestByte * batchBytes) + (WriteOverheadBytes * batch.Writes.Count);
        MemoryReservation? reservation = null;
        try
        {
            // A single small batch skips the pool, so that it does not queue behind large requests. Small unary calls skip the pool too.
            if (costBytes > CallMemoryLimits.SmallMessageBytesMax || Volatile.Read(ref _activeBatchAndReaderCount) > 1)
                reservation = await memoryPool.ReserveAsync(
                    costBytes, CallMemoryLimits.ReservationTimeoutFor(RemainingTimeOf(batch, receivedAt)), stoppingToken).ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            foreach (SessionWrite write in batch.Writes)
                _results.Writer.TryWrite(FailureResult(write, error));
            return;
        }
        Interlocked.Increment(ref _activeBatchAndReaderCount);
        _ = RunBatchAsync(batch, RemainingTimeOf(batch, receivedAt), reservation);
    }

    private TimeSpan? RemainingTimeOf(WriteBatch batch, long receivedAt) =>
        batch.TimeoutMs == 0 ? null : TimeSpan.FromMilliseconds(Math.Max(1, batch.TimeoutMs - time.GetElapsedTime(receivedAt).TotalMilliseconds));

    private async Task RunBatchAsync(WriteBatch batch, TimeSpan? timeout, MemoryReservation? reservation)
    {
        try
        {
            using CancellationTokenSource timeoutSource = new(timeout ?? Timeout.InfiniteTimeSpan, time);
            using CancellationTokenRegistration disconnectRegistration =
                context.CancellationToken.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), timeoutSource);
            DateTime deadline = (time.GetUtcNow() + timeout)?.UtcDateTime ?? DateTime.MaxValue;
            Task[] writeTasks = new Task[batch.Writes.Count];
            for (int index = 0; index < writeTasks.Length; index++)
                writeTasks[index] = RunWriteAsync(batch.Writes[index], deadline, timeoutSource.Token);
            await Task.WhenAll(writeTasks).ConfigureAwait(false);
        }
        finally
        {
            reservation?.Dispose();
            OnBatchOrReaderFinished();
        }
    }

    private async Task RunWriteAsync(SessionWrite write, DateTime deadline, CancellationToken token)
    {
        try
        {
            _results.Writer.TryWrite(await runWrite(write, deadline, token).ConfigureAwait(false));
        }
        catch (RpcException error)
        {
            _results.Writer.TryWrite(FailureResult(write, error));
        }
    }

    private void OnBatchOrReaderFinished()
    {
        if (Interlocked.Decrement(ref _activeBatchAndReaderCount) == 0)
            _results.Writer.Complete();
    }

    // Completes only after the last write has finished, even if the client has disconnected.
    private async Task SendResultsAsync()
    {
        ResultBatch batch = new();
        Task lastSendTask = Task.CompletedTask;
        while (await _results.Reader.WaitToReadAsync(CancellationToken.None).ConfigureAwait(false))
        {
            // Writes that share a flush complete together. Yield, so that their results join this batch.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            for (int batchBytes = 0; batchBytes < SessionWriteLimits.BatchBytesMax && _results.Reader.TryRead(out SessionResult? result);)
            {
                batch.Results.Add(result);
                batchBytes += result.CalculateSize();
            }
            if (lastSendTask.IsCompletedSuccessfully)
                await (lastSendTask = SendResultBatchAsync(batch)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _inFlightPermits.Release(batch.Results.Count);
            batch.Results.Clear();
        }
        await lastSendTask.ConfigureAwait(false);
    }

    private async Task SendResultBatchAsync(ResultBatch batch)
    {
        context.CancellationToken.ThrowIfCancellationRequested();
        await responses.WriteAsync(batch, CancellationToken.None).ConfigureAwait(false);
    }
}
