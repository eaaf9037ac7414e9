using System.Runtime.ExceptionServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Sends this process's concurrent updates of a key without waiting for each other's commits, so that they share a flush.</summary>
/// <remarks>
/// A batch reads the key once. Each update is computed from the result of the previous one, and is sent as a transaction of its own, so it keeps its
/// own revision, watch event and outcome. That transaction requires the key to have the value from which the update was computed. It is therefore
/// correct even if the previous update fails or arrives later. A function first runs outside the pipeline, so one that blocks holds up nobody.
/// No await before a caller's function continues inline.
/// </remarks>
internal sealed class UpdatePipeline(IKeyValueStore store, TimeProvider timeProvider, LocalKeyLockTable keyLocks, ContentionBackoff backoff)
{
    private const int BatchSizeMax = 128;
    private const int BatchGrowthFactor = 32;

    // A condition on a value repeats it in the log. A larger value ends the batch.
    private const int ValueConditionBytesMax = 4096;

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Key, object SharingScope), KeyUpdateQueue> _updateQueuesByKey = [];
    private long _lastSequenceNumber;

    private enum AttemptOutcome : byte
    {
        Committed,
        Conflicted,
        Failed,
    }

    /// <summary>Updates a key. The last call of <paramref name="computeNewValue"/> is the one that was committed.</summary>
    /// <returns>The revision of the commit, or null if its response was lost.</returns>
    public async ValueTask<long?> RunAsync(string key, Func<KeyValue?, byte[]?> computeNewValue, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        cancellationToken.ThrowIfCancellationRequested();
        WaitDeadline deadline = new(timeProvider, OptimisticTransactionRunner.ConflictTimeout);
        KeyUpdateQueue updateQueue = JoinQueue(key);
        try
        {
            // While a batch is active, its result is a guess that saves a read.
            UpdateBatch? latestBatch = updateQueue.LatestBatch;
            RangeResult? readResult = latestBatch is null
                ? await store.RangeAsync(KeyRange.Single(key), new RangeOptions(), cancellationToken).ConfigureAwait(false)
                : null;
            (KeyValue?, byte[]?)? firstRun = RunFunctionOnce(computeNewValue, readResult, latestBatch?.ExpectedPair);
            PendingUpdate update = new(key, Interlocked.Increment(ref _lastSequenceNumber), computeNewValue, deadline, cancellationToken)
            {
                FirstRun = firstRun,
                FirstReadResult = readResult,
            };
            Enqueue(updateQueue, update);
            if (await update.Completion.Task.OrCanceled(cancellationToken).InPlace() is { } failure)
                failure.Throw();
            return update.CommitRevision;
        }
        finally
        {
            lock (_lock)
            {
                updateQueue.CallerCount--;
                RemoveIfUnused(updateQueue);
            }
        }
    }

    private static (KeyValue? Input, byte[]? Output)? RunFunctionOnce(
        Func<KeyValue?, byte[]?> computeNewValue, RangeResult? readResult, KeyValue? guessedPair)
    {
        KeyValue? input = readResult is null ? guessedPair : readResult.Items is [var pair] ? pair : null;
        try
        {
            using AmbientContext.Scope ambient = AmbientContext.Preserve();
            return (input, computeNewValue(input));
        }
        catch (Exception) when (readResult is null)
        {
            // The guess may never be stored, so the exception proves nothing. A batch runs the function again.
            return null;
        }
    }

    private KeyUpdateQueue JoinQueue(string key)
    {
        object sharingScope = StoreContext.Of(store).SharingScope;
        lock (_lock)
        {
            if (!_updateQueuesByKey.TryGetValue((key, sharingScope), out KeyUpdateQueue? updateQueue))
                _updateQueuesByKey[(key, sharingScope)] = updateQueue = new KeyUpdateQueue(key, sharingScope);
            updateQueue.CallerCount++;
            return updateQueue;
        }
    }

    private void RemoveIfUnused(KeyUpdateQueue updateQueue)
    {
        if (updateQueue is { CallerCount: 0, ActiveBatchCount: 0 } && _updateQueuesByKey.GetValueOrDefault(updateQueue.Id) == updateQueue)
            _updateQueuesByKey.Remove(updateQueue.Id);
    }

    private void Enqueue(KeyUpdateQueue updateQueue, PendingUpdate update)
    {
        lock (_lock)
            updateQueue.WaitingUpdates.Enqueue(update, update.SequenceNumber);
        ScheduleBatch(updateQueue);
    }

    // While updates wait, a batch is always queued for the key. If a function or a request hangs, LocalKeyLockTable starts that batch after a short
    // time.
    private void ScheduleBatch(KeyUpdateQueue updateQueue)
    {
        lock (_lock)
        {
            if (updateQueue.HasQueuedBatch || updateQueue.WaitingUpdates.Count == 0)
                return;
            updateQueue.HasQueuedBatch = true;
            updateQueue.ActiveBatchCount++;
        }
        _ = RunBatchAsync(updateQueue);
    }

    private PendingUpdate? Dequeue(KeyUpdateQueue updateQueue, long afterSequenceNumber = 0, long sequenceNumberMax = long.MaxValue)
    {
        lock (_lock)
        {
            while (updateQueue.WaitingUpdates.TryPeek(out PendingUpdate? update, out long sequenceNumber)
                && sequenceNumber > afterSequenceNumber && sequenceNumber <= sequenceNumberMax)
            {
                updateQueue.WaitingUpdates.Dequeue();
                if (!update.Cancellation.IsCancellationRequested)
                    return update;
            }
            return null;
        }
    }

    private async Task RunBatchAsync(KeyUpdateQueue updateQueue)
    {
        ValueTask<IDisposable> lockTask = keyLocks.LockKeysAsync([updateQueue.Key], CancellationToken.None);
        bool isUncontended = lockTask.IsCompleted;
        using IDisposable reservation = await lockTask.ConfigureAwait(false);
        lock (_lock)
            (updateQueue.HasQueuedBatch, isUncontended) = (false, isUncontended && updateQueue.CallerCount == 1);
        if (Dequeue(updateQueue) is { } firstUpdate)
        {
            // With several callers, the batch reads again, and the others join it meanwhile.
            if (isUncontended && firstUpdate.FirstRun is not null)
                firstUpdate.ConflictReadResult = firstUpdate.FirstReadResult;
            ScheduleBatch(updateQueue);
            await ReadAndCommitAsync(updateQueue, firstUpdate).InPlace();
        }
        lock (_lock)
        {
            if (--updateQueue.ActiveBatchCount == 0)
                updateQueue.LatestBatch = null;
            RemoveIfUnused(updateQueue);
        }
    }

    private async Task ReadAndCommitAsync(KeyUpdateQueue updateQueue, PendingUpdate firstUpdate)
    {
        firstUpdate.RestoreCallerExecutionContext();
        long lastSequenceNumber = Interlocked.Read(ref _lastSequenceNumber);
        long startTimestamp;
        KeyValue? storedPair;
        try
        {
            if (await backoff.YieldToOtherWritersAsync(firstUpdate.Key, firstUpdate.Cancellation).ConfigureAwait(false))
                firstUpdate.ConflictReadResult = null;
            startTimestamp = timeProvider.GetTimestamp();
            storedPair = await ReadStoredPairAsync(firstUpdate).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            // The stack trace is captured once, so that it does not grow with each caller.
            ExceptionDispatchInfo captured = ExceptionDispatchInfo.Capture(failure);
            Complete(firstUpdate, captured);
            // The updates that waited for this read fail with it. Otherwise their timeouts would add up during an outage.
            while (failure is RaftKvException { Error: RaftKvError.NoLeader or RaftKvError.Timeout }
                && Dequeue(updateQueue, sequenceNumberMax: lastSequenceNumber) is { } waitingUpdate)
                Complete(waitingUpdate, captured);
            return;
        }

        UpdateBatch batch = updateQueue.LatestBatch = new(updateQueue) { ExpectedPair = storedPair };
        List<Task<AttemptOutcome>> attemptTasks = [ComputeAndSendUpdateAsync(firstUpdate, batch, isFirstInBatch: true)];
        // An update that has already conflicted is the oldest, and ends the batch. Otherwise it would be computed from its own failed result.
        for (long lastInBatch = firstUpdate.SequenceNumber; attemptTasks.Count < updateQueue.BatchSize
            && batch.ExpectedPair is not { Value.Length: > ValueConditionBytesMax }
            && Dequeue(updateQueue, afterSequenceNumber: lastInBatch) is { } update; lastInBatch = update.SequenceNumber)
            attemptTasks.Add(ComputeAndSendUpdateAsync(update, batch, isFirstInBatch: false));
        AttemptOutcome[] outcomes = await Task.WhenAll(attemptTasks).InPlace();

        // One conflict usually fails the rest of the batch, so send less while another process keeps winning, or while requests are reordered.
        (int commitCount, bool hasConflict) =
            (outcomes.Count(static outcome => outcome == AttemptOutcome.Committed), outcomes.Contains(AttemptOutcome.Conflicted));
        updateQueue.BatchSize = Math.Clamp(
            hasConflict ? Math.Max(2 * commitCount, updateQueue.BatchSize / 2) : BatchGrowthFactor * updateQueue.BatchSize, 1, BatchSizeMax);
        // A later update of this batch has replaced the value that the first one's conflict returned.
        if (commitCount > 0)
            firstUpdate.ConflictReadResult = null;
        if (commitCount > 0 || hasConflict)
            backoff.RecordAttempt(firstUpdate.Key, storedPair, startTimestamp, commitCount);
    }

    // Computes and sends the update, and advances the batch's expected value, before it first yields.
    private async Task<AttemptOutcome> ComputeAndSendUpdateAsync(PendingUpdate update, UpdateBatch batch, bool isFirstInBatch)
    {
        update.RestoreCallerExecutionContext();
        bool isValueComputed = false;
        try
        {
            byte[]? value = update.GetNewValue(batch.ExpectedPair);
            update.Cancellation.ThrowIfCancellationRequested();
            isValueComputed = true;
            Transaction commitTransaction = batch.BuildNextTransaction(KeyRange.Single(update.Key), value, isFirstInBatch);
            TransactionResult? result = await store.TryCommitAsync(commitTransaction, update.Cancellation).ConfigureAwait(false);
            if (result is { Succeeded: false })
            {
                update.ConflictReadResult = result.Results is [RangeResult rangeResult] ? rangeResult : null;
                return RequeueOrTimeOut(batch.Queue, update);
            }
            update.CommitRevision = result?.Revision;
            Complete(update, null);
            return AttemptOutcome.Committed;
        }
        catch (Exception) when (!isFirstInBatch && !isValueComputed)
        {
            // The function has rejected a value that may never be stored, so its exception proves nothing yet.
            _ = RecomputeFromStoredValueAsync(batch.Queue, update);
            return AttemptOutcome.Failed;
        }
        catch (Exception refusal) when (!isFirstInBatch
            && refusal is InvalidRequestException or RaftKvException { Error: RaftKvError.FormatNotActive })
        {
            // The conditions may be the cause. The first update of a batch does not need them.
            return RequeueOrTimeOut(batch.Queue, update);
        }
        catch (Exception failure)
        {
            Complete(update, ExceptionDispatchInfo.Capture(failure));
            return AttemptOutcome.Failed;
        }
    }

    private async Task RecomputeFromStoredValueAsync(KeyUpdateQueue updateQueue, PendingUpdate update)
    {
        try
        {
            update.RunFunction(await ReadStoredPairAsync(update).ConfigureAwait(false));
            RequeueOrTimeOut(updateQueue, update);
        }
        catch (Exception failure)
        {
            Complete(update, ExceptionDispatchInfo.Capture(failure));
        }
    }

    private async ValueTask<KeyValue?> ReadStoredPairAsync(PendingUpdate update)
    {
        RangeResult rangeResult = update.ConflictReadResult
            ?? await store.RangeAsync(KeyRange.Single(update.Key), new RangeOptions(), update.Cancellation).InPlace();
        update.ConflictReadResult = null;
        return rangeResult.Items is [var pair] ? pair : null;
    }

    private AttemptOutcome RequeueOrTimeOut(KeyUpdateQueue updateQueue, PendingUpdate update)
    {
        if (update.Deadline.IsExpired)
            Complete(update, ExceptionDispatchInfo.Capture(OptimisticTransactionRunner.ConflictTimeoutError([update.Key])));
        else
            Enqueue(updateQueue, update);
        return AttemptOutcome.Conflicted;
    }

    private void Complete(PendingUpdate update, ExceptionDispatchInfo? failure) =>
        InlineCompletionRunner.RunAsLibraryThread(store, () => update.Completion.SetResult(failure));

    private sealed class KeyUpdateQueue(string key, object sharingScope)
    {
        public string Key => key;

        public (string, object) Id => (key, sharingScope);

        /// <summary>How many calls are in progress, including those in the first run of their function.</summary>
        public int CallerCount { get; set; }

        /// <summary>The last batch that has read the key, or null if no batch is active.</summary>
        public UpdateBatch? LatestBatch { get; set; }

        /// <summary>The oldest update comes first, also after a conflict.</summary>
        public PriorityQueue<PendingUpdate, long> WaitingUpdates { get; } = new();

        /// <summary>Whether a batch is queued that has not started.</summary>
        public bool HasQueuedBatch { get; set; }

        /// <summary>How many batches are queued or running.</summary>
        public int ActiveBatchCount { get; set; }

        public int BatchSize { get; set; } = BatchSizeMax;
    }

    private sealed class UpdateBatch(KeyUpdateQueue queue)
    {
        public KeyUpdateQueue Queue => queue;

        /// <summary>The key as it will be if all updates so far commit. Its revisions are known only before the first update.</summary>
        public KeyValue? ExpectedPair { get; set; }

        public Transaction BuildNextTransaction(KeyRange key, byte[]? value, bool isFirstInBatch)
        {
            long leaseId = ExpectedPair?.Lease ?? 0;
            Compare[] conditions = isFirstInBatch || ExpectedPair is null
                ? [Compare.ModRevision(key).Equal(ExpectedPair?.ModRevision ?? 0)]
                : [Compare.Value(key).Equal(ExpectedPair.Value), Compare.Lease(key).Equal(leaseId)];
            ExpectedPair = value is null
                ? null
                : new KeyValue { Key = key.Start, Value = value, Lease = leaseId, CreateRevision = 0, ModRevision = 0, Version = 0 };
            Transaction commitTransaction = Transaction.When(conditions)
                .Then(value is null ? Operation.Delete(key) : Operation.Put(key.Start, value, PutOptions.KeepingLease(leaseId)));
            return isFirstInBatch ? commitTransaction.Else(Operation.Range(key)) : commitTransaction;
        }
    }
}
