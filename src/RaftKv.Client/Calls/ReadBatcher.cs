using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>Batches concurrent linearizable single-key reads into shared requests.</summary>
/// <remarks>
/// There is no timer. While few requests are in flight, a read is sent alone and immediately. Otherwise it waits for the next batch. A batch is
/// always sent after its reads began, so they stay linearizable. If a batch is rejected, each read is retried alone, because the error may concern
/// only one of them.
/// </remarks>
/// <param name="callRunner">Sends the requests.</param>
/// <param name="time">The client's clock.</param>
internal sealed class ReadBatcher(RetryingCallRunner callRunner, TimeProvider time)
{
    /// <summary>The number of requests in flight at which reads begin to be batched.</summary>
    /// <remarks>With a value of 1, a hundred concurrent callers are served a third slower. With a thousand callers, it makes no difference.</remarks>
    public const int InFlightRequestsMax = 4;

    // The servers' default limit for the operations in a transaction.
    private const int BatchSizeMax = 128;

    // The target size of a batch's response. Large values gain nothing from batching.
    private const int TargetResponseBytes = 1024 * 1024;

    // After this time without progress, another request starts, so that a hung endpoint does not block all reads.
    private static readonly TimeSpan StallTimeout = TimeSpan.FromMilliseconds(100);

    private readonly Scheduler _scheduler = Scheduler.FromTimeProvider(time);
    private readonly Lock _lock = new();
    private readonly Queue<WaitingRead> _waitingReads = [];
    private int _inFlightRequestCount;
    private long _lastProgressTimestamp;
    private int _adaptiveBatchSizeMax = BatchSizeMax;
    private int _averageValueBytes;

    /// <summary>
    /// Whether a read may be batched. Serializable reads need no leader, and reads at a revision can fail, so both are sent individually.
    /// </summary>
    public static bool CanBatch(RangeRequest request) => request is { Serializable: false, Revision: 0, RangeEnd.IsEmpty: true };

    /// <summary>Reads one key.</summary>
    /// <param name="request">The request, which must satisfy <see cref="CanBatch"/>.</param>
    /// <param name="cancellationToken">Cancels only this read, not its batch.</param>
    public async ValueTask<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        long startedAt = time.GetTimestamp();
        if (EnqueueIfBusy(request, startedAt) is { } waitingRead)
        {
            RangeResponse? batchedResponse;
            using (cancellationToken.UnsafeRegister(static (read, token) => ((WaitingRead)read!).Cancel(token), waitingRead))
                batchedResponse = await waitingRead.Task.ConfigureAwait(false);
            return batchedResponse ?? await SendUnbatchedAsync(request, startedAt, cancellationToken).ConfigureAwait(false);
        }
        try
        {
            return await SendUnbatchedAsync(request, startedAt, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            OnRequestCompleted();
        }
    }

    // Queues the read. Returns null instead if the read should be sent immediately, and counts it as in flight.
    private WaitingRead? EnqueueIfBusy(RangeRequest request, long startedAt)
    {
        WaitingRead waitingRead;
        lock (_lock)
        {
            bool isStalled = IsPastStallTimeout(startedAt);
            if (_inFlightRequestCount < InFlightRequestsMax || _adaptiveBatchSizeMax == 0)
            {
                _inFlightRequestCount++;
                _lastProgressTimestamp = startedAt;
                return null;
            }
            waitingRead = new WaitingRead(request, startedAt, _scheduler);
            _waitingReads.Enqueue(waitingRead);
            if (!isStalled)
                return waitingRead;
            _inFlightRequestCount++;
            _lastProgressTimestamp = startedAt;
        }
        StartBatchLoop();
        return waitingRead;
    }

    private void OnRequestCompleted()
    {
        if (!TryReleaseInFlightSlot())
            StartBatchLoop();
    }

    // Runs the batch on the scheduler, so that it does not use the thread or the execution context of the caller that triggered it.
    private void StartBatchLoop() => _scheduler.Post(() => _ = SendBatchesAsync());

    private async Task SendBatchesAsync()
    {
        do
        {
            if (DequeueBatch() is { Count: > 0 } reads)
                await SendBatchAsync(reads).ConfigureAwait(false);
        }
        while (!TryReleaseInFlightSlot());
    }

    // Called when a request ends. Returns true, and releases the request's slot, if no batch should follow it.
    private bool TryReleaseInFlightSlot()
    {
        lock (_lock)
        {
            long now = time.GetTimestamp();
            // More requests than the limit means that an extra one was started during a stall. It has taken over this request's slot.
            bool isSurplusSlot = _inFlightRequestCount > InFlightRequestsMax && !IsPastStallTimeout(now);
            _lastProgressTimestamp = now;
            if (_waitingReads.Count > 0 && !isSurplusSlot)
                return false;
            _inFlightRequestCount--;
            return true;
        }
    }

    private List<WaitingRead> DequeueBatch()
    {
        lock (_lock)
        {
            int countMax = Math.Clamp(TargetResponseBytes / Math.Max(1, _averageValueBytes), 1, Math.Max(1, _adaptiveBatchSizeMax));
            List<WaitingRead> batch = [];
            while (batch.Count < countMax && _waitingReads.TryDequeue(out WaitingRead? read))
            {
                if (!read.Task.IsCompleted)
                    batch.Add(read);
            }
            return batch;
        }
    }

    private bool IsPastStallTimeout(long now) => time.GetElapsedTime(_lastProgressTimestamp, now) > StallTimeout;

    private async Task SendBatchAsync(List<WaitingRead> reads)
    {
        TxnRequest request = new();
        foreach (WaitingRead read in reads)
            request.Success.Add(new RequestOp { RequestRange = read.Request });
        try
        {
            TxnResponse response = await callRunner.RunAsync(
                CallRetryKind.Read, attempt => attempt.Endpoint.KvClient.TxnAsync(request, attempt.Options).ResponseAsync, pinnedEndpoint: null,
                reads[0].StartTimestamp,
                CancellationToken.None).ConfigureAwait(false);
            long valueBytes = 0;
            using DedicatedThreadContext.SynchronizationContextScope schedulerScope = _scheduler.MarkAsLibraryThread();
            for (int index = 0; index < reads.Count; index++)
            {
                RangeResponse rangeResponse = response.Responses[index].ResponseRange;
                rangeResponse.Header = response.Header;
                valueBytes += rangeResponse.Kvs.Count == 0 ? 0 : rangeResponse.Kvs[0].Value.Length;
                reads[index].TrySetResult(rangeResponse);
            }
            Volatile.Write(ref _averageValueBytes, (int)(valueBytes / reads.Count));
        }
        catch (Exception error)
        {
            ShrinkBatchesIfTooLarge(error, reads.Count);
            using DedicatedThreadContext.SynchronizationContextScope schedulerScope = _scheduler.MarkAsLibraryThread();
            foreach (WaitingRead read in reads)
            {
                if (error is RaftKvException { Error: RaftKvError.Timeout or RaftKvError.NoLeader or RaftKvError.Busy }
                    && callRunner.IsPastRetryWindow(read.StartTimestamp))
                    read.TrySetException(error);
                else
                    read.TrySetResult(null);
            }
        }
    }

    private void ShrinkBatchesIfTooLarge(Exception error, int failedBatchSize)
    {
        if (error is InvalidRequestException { Error: RequestError.TooManyOperations })
        {
            lock (_lock)
                _adaptiveBatchSizeMax = Math.Min(_adaptiveBatchSizeMax, failedBatchSize / 2);
        }
        else if (error is RaftKvException { Error: RaftKvError.AnswerTooLarge })
        {
            Volatile.Write(ref _averageValueBytes, TargetResponseBytes);
        }
    }

    private ValueTask<RangeResponse> SendUnbatchedAsync(
        RangeRequest request, long startedAt, CancellationToken cancellationToken) => callRunner.RunAsync(
        CallRetryKind.Read, attempt => attempt.Endpoint.KvClient.RangeAsync(request, attempt.Options).ResponseAsync, pinnedEndpoint: null, startedAt,
        cancellationToken);

    /// <summary>A read that waits for a batch. A null result means that it must be retried alone.</summary>
    private sealed class WaitingRead(RangeRequest request, long startedAt, Scheduler scheduler) : TaskCompletionSource<RangeResponse?>
    {
        public RangeRequest Request => request;

        public long StartTimestamp => startedAt;

        public void Cancel(CancellationToken cancellationToken)
        {
            using (scheduler.MarkAsLibraryThread())
                TrySetCanceled(cancellationToken);
        }
    }
}
