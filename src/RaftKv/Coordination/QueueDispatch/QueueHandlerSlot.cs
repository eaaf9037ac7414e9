using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Takes and completes the items of one of a hosted handler's slots, one item after another. Not thread-safe.</summary>
/// <remarks>In the plain case, a completion travels with the slot's next claim. In any doubt it goes alone (docs/internals/queues.md).</remarks>
/// <param name="consumer">The handler's consumer.</param>
/// <param name="options">The handler's options.</param>
/// <param name="isOnlySlot">Whether the next item must not start before this one is completed.</param>
/// <param name="stoppingToken">Stops the taking of items.</param>
internal sealed class QueueHandlerSlot(QueueConsumer consumer, TakeOptions options, bool isOnlySlot, CancellationToken stoppingToken)
{
    private Task<QueueItem?>? _nextItemTask;

    /// <summary>Whether a completion has already requested the next item, which the caller must then take.</summary>
    public bool HasRequestedItem => _nextItemTask is not null;

    private IKeyValueStore Store => consumer.Context.Store;

    // A decorator must see a completion in its handler's context. Under overload or in a full store, a claim would hold the completion up. And only
    // a completion that goes alone extends the reserve.
    private bool IsStoreReadyToMerge => StoreContext.Of(Store) is
        { IsDecorated: false, WriteQueues: not { HasWaitingWrites: true }, Shortcuts: not { IsShortOfSpace: true } };

    /// <summary>Returns null if the request was withdrawn, or the dispatcher has stopped.</summary>
    public Task<QueueItem?> TakeAsync() => Interlocked.Exchange(ref _nextItemTask, null) ?? RequestItemAsync(completion: null);

    /// <summary>Like <see cref="QueueItem.TryCompleteAsync"/>, for a handler that has run for the given time.</summary>
    public Task<bool> TryCompleteAsync(QueueItem item, Transaction writes, TimeSpan runTime)
    {
        // While a crash suspect is held, a claim would pass over the next suspect.
        bool merges = writes is { Compares.Count: 0, Success.Count: 0 } && !HasRequestedItem && !consumer.Dispatcher.Filter.HoldsCrashSuspect
            && !consumer.Dispatcher.ExceedsLimitsIfMerged && IsStoreReadyToMerge;
        consumer.Dispatcher.BatchWindow.RecordRun(runTime, merges);
        Transaction completion = item.BuildCompletion(writes);
        if (merges)
            return MergeOrSendAloneAsync(item, completion);
        Task<bool> completionTask = item.CommitCompletionAsync(completion, CancellationToken.None).AsTaskInPlace();
        // The next claim still shares a round trip and a flush with the completion. If that fails, the next item overtakes this one.
        if (!isOnlySlot && writes.Compares.Count == 0)
            _nextItemTask ??= RequestItemAsync(completion: null);
        return completionTask;
    }

    /// <inheritdoc cref="QueueItem.TryReturnAsync"/>
    public Task<bool> TryReturnAsync(QueueItem item, QueueItemReturn outcome, Transaction writes)
    {
        consumer.Dispatcher.BatchWindow.RecordRun(TimeSpan.Zero, offersCompletion: false);
        return item.TryReturnAsync(outcome, writes, CancellationToken.None).AsTaskInPlace();
    }

    private async Task<bool> MergeOrSendAloneAsync(QueueItem item, Transaction transaction)
    {
        long startedAt = consumer.Context.TimeProvider.GetTimestamp();
        OfferedCompletion completion = new(Store, item.Id, transaction, gatesClaim: isOnlySlot);
        item.WaitEntry.IsHolderDeletingKey = true;
        try
        {
            _nextItemTask = RequestItemAsync(completion);
            MergeOutcome outcome = await completion.Outcome.InPlace();
            // Sending a successful completion again would report its item as lost.
            if (outcome == MergeOutcome.NotCompleted || (outcome == MergeOutcome.ResponseLost && !await item.IsRemovedAsync().InPlace()))
                return await item.CommitCompletionAsync(transaction, CancellationToken.None).InPlace();
            QueueTracing.RecordSettleSpan(consumer.KeyLayout.QueueName, item, consumer.Context.TimeProvider.GetElapsedTime(startedAt));
            item.WaitEntry.OnKeyDeleted();
            return true;
        }
        finally
        {
            item.WaitEntry.IsHolderDeletingKey = false;
        }
    }

    private async Task<QueueItem?> RequestItemAsync(OfferedCompletion? completion)
    {
        // The call can begin inside the span of the previous item.
        TraceSuppressor.Suppress();
        try
        {
            WaitDeadline deadline = new(consumer.Context.TimeProvider, options.WaitTimeout);
            return (await consumer.TakeAsync(options, deadline, completion, stoppingToken).InPlace()).Item;
        }
        finally
        {
            // A request that is canceled or fails before its claim leaves must not take the completion with it.
            completion?.SetOutcome(MergeOutcome.NotCompleted);
        }
    }
}
