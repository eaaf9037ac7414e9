using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Pauses one queue, and retries or deletes its items, for callers that do not hold those items.</summary>
internal sealed class QueueEditor(IKeyValueStore store, QueueKeyLayout keys)
{
    private const string CanceledForRetryReason = "The attempt was canceled, because an immediate retry was requested.";
    private const int RequeueBatchSize = 64;

    public async ValueTask SetPausedAsync(bool isPaused, CancellationToken cancellationToken)
    {
        // An operator must be able to stop the handlers of a full store.
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        Operation change = isPaused ? Operation.Put(keys.PausedKey.Start, default) : Operation.Delete(keys.PausedKey);
        await store.TryCommitAsync(Transaction.Always(change), cancellationToken).InPlace();
    }

    public ValueTask<bool> CancelItemAsync(string id, CancellationToken cancellationToken) =>
        ChangeAsync(keys.Items, id, keys.OperationsToRemoveItem, cancellationToken);

    public async ValueTask<bool> CancelItemAsync(OptimisticTransaction transaction, string id)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        ArgumentNullException.ThrowIfNull(id);
        if (!QueueItemIdCodec.IsValid(id) || await transaction.ReadAsync(keys.Items.KeyText(id)).InPlace() is null)
            return false;
        transaction.Delete(keys.Items.KeyText(id));
        transaction.Delete(keys.Claims.KeyText(id));
        transaction.Delete(keys.DeadLetters.KeyText(id));
        foreach (string suffix in (string[])["", QueueKeyLayout.DueDateKeySuffix, QueueKeyLayout.TraceContextKeySuffix,
            QueueKeyLayout.UnreadableByHandlersKeySuffix])
            transaction.Delete(keys.Attempts.KeyText(id + suffix));
        return true;
    }

    public Operation CreateCancelItemOperation(string id)
    {
        ArgumentNullException.ThrowIfNull(id);
        return QueueItemIdCodec.IsValid(id)
            ? Operation.Nested(TransactionIfItemExists(keys.Items, id).Then(keys.OperationsToRemoveItem(id)))
            : throw new ArgumentException($"'{id}' is not the ID of a queue item. Pass the ID that ScheduleAsync has returned.", nameof(id));
    }

    public ValueTask<bool> DeleteDeadLetterAsync(string id, CancellationToken cancellationToken) =>
        ChangeAsync(keys.DeadLetters, id, keys.OperationsToRemoveItem, cancellationToken);

    public ValueTask<bool> RequeueDeadLetterAsync(string id, CancellationToken cancellationToken) =>
        ChangeAsync(keys.DeadLetters, id, RequeueOperations, cancellationToken);

    public async ValueTask<long> RequeueAllDeadLettersAsync(CancellationToken cancellationToken)
    {
        (long count, long startRevision) = (0, 0);
        for (KeyRange? remainingRange = keys.DeadLetters.AllKeys; remainingRange is not null;)
        {
            // Later dead letters are ignored, so that the call ends even while items keep failing.
            RangeOptions pageOptions = new() { KeysOnly = true, Limit = RequeueBatchSize, ModRevisionMax = startRevision };
            RangeResult page = await store.RangeAsync(remainingRange, pageOptions, cancellationToken).InPlace();
            startRevision = startRevision == 0 ? page.Revision : startRevision;
            IEnumerable<Task<bool>> requeueTasks = page.Items.Select(
                pair => RequeueDeadLetterAsync(keys.DeadLetters.IdOf(pair), cancellationToken).AsTask());
            count += (await Task.WhenAll(requeueTasks).InPlace()).Count(static isRequeued => isRequeued);
            remainingRange = page.More ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        }
        return count;
    }

    public async ValueTask<bool> RetryNowAsync(string id, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        if (!QueueItemIdCodec.IsValid(id))
            return false;
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        Transaction readTransaction = Transaction.Always(
            Operation.Range(keys.Claims.SingleKeyRange(id)), Operation.Range(keys.Attempts.SingleKeyRange(id)));
        while ((await store.TransactAsync(readTransaction, cancellationToken).InPlace())
            .Results is [RangeResult { Items: [var claim] }, RangeResult record])
        {
            // A canceled attempt is not counted. Otherwise retrying the last attempt would make the item a dead letter.
            DeliveryAttemptRecord decrementedAttempts = new(
                Math.Max(0, DeliveryAttemptRecord.Read(record.Items.SingleOrDefault()).Count - 1), CanceledForRetryReason);
            Operation[] change = QueueItemClaimRecord.Read(claim).State switch
            {
                QueueItemState.Running => [keys.Claims.CreateDeleteOperation(id), Operation.Put(keys.Attempts.Key(id), decrementedAttempts.Encode())],
                QueueItemState.Delayed => keys.OperationsToEndDelay(id),
                _ => RequeueOperations(id),
            };
            Transaction retryTransaction = Transaction.When(
                Compare.ModRevision(keys.Claims.SingleKeyRange(id)).Equal(claim.ModRevision)).Then(change);
            if (await store.TryCommitAsync(retryTransaction, cancellationToken).InPlace() is null or { Succeeded: true })
                return true;
        }
        return false;
    }

    private static Transaction TransactionIfItemExists(QueueKeyLayout.KeyFolder folder, string id) =>
        Transaction.When(Compare.Version(folder.SingleKeyRange(id)).NotEqual(0));

    private Operation[] RequeueOperations(string id) => [keys.DeadLetters.CreateDeleteOperation(id), keys.Claims.CreateDeleteOperation(id)];

    private async ValueTask<bool> ChangeAsync(
        QueueKeyLayout.KeyFolder folder, string id, Func<string, Operation[]> change, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        return QueueItemIdCodec.IsValid(id)
            && await store.TryCommitAsync(TransactionIfItemExists(folder, id).Then(change(id)), cancellationToken)
                .InPlace() is null or { Succeeded: true };
    }
}
