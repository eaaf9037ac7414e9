using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Pauses one queue, and retries or deletes its items, for callers that do not hold those items.</summary>
internal sealed class QueueEditor(IKeyValueStore store, QueueKeys keys)
{
    private const string RestartedReason = "The attempt was canceled, because an immediate retry was requested.";
    private const int RequeueBatchSize = 64;

    public async ValueTask SetPausedAsync(bool isPaused, CancellationToken cancellationToken)
    {
        // An operator must be able to stop the handlers of a full store.
        using SpaceReserveScope reserveScope = new(SpaceReserveUse.CleanupStep);
        Operation change = isPaused ? Operation.Put(keys.PausedKey.Start, default) : Operation.Delete(keys.PausedKey);
        await store.TryCommitAsync(Transaction.Always(change), cancellationToken).InPlace();
    }

    public ValueTask<bool> CancelAsync(string id, CancellationToken cancellationToken) =>
        ChangeAsync(keys.Items, id, keys.RemoveOperations, cancellationToken);

    public async ValueTask<bool> CancelAsync(OptimisticTransaction transaction, string id)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        ArgumentNullException.ThrowIfNull(id);
        if (!QueueItemId.IsValid(id) || await transaction.ReadAsync(keys.Items.KeyText(id)).InPlace() is null)
            return false;
        transaction.Delete(keys.Items.KeyText(id));
        transaction.Delete(keys.Claims.KeyText(id));
        transaction.Delete(keys.DeadLetters.KeyText(id));
        foreach (string suffix in (string[])["", QueueKeys.DateSuffix, QueueKeys.TraceSuffix, QueueKeys.UnreadableSuffix])
            transaction.Delete(keys.Attempts.KeyText(id + suffix));
        return true;
    }

    public Operation PrepareCancel(string id)
    {
        ArgumentNullException.ThrowIfNull(id);
        return QueueItemId.IsValid(id)
            ? Operation.Nested(WhenExistsIn(keys.Items, id).Then(keys.RemoveOperations(id)))
            : throw new ArgumentException($"'{id}' is not the ID of a queue item. Pass the ID that ScheduleAsync has returned.", nameof(id));
    }

    public ValueTask<bool> DeleteDeadLetterAsync(string id, CancellationToken cancellationToken) =>
        ChangeAsync(keys.DeadLetters, id, keys.RemoveOperations, cancellationToken);

    public ValueTask<bool> RequeueAsync(string id, CancellationToken cancellationToken) =>
        ChangeAsync(keys.DeadLetters, id, RequeueOperations, cancellationToken);

    public async ValueTask<long> RequeueAllAsync(CancellationToken cancellationToken)
    {
        (long count, long startRevision) = (0, 0);
        for (KeyRange? remainingRange = keys.DeadLetters.AllKeys; remainingRange is not null;)
        {
            // Later dead letters are ignored, so that the call ends even while items keep failing.
            RangeOptions pageOptions = new() { KeysOnly = true, Limit = RequeueBatchSize, ModRevisionMax = startRevision };
            RangeResult page = await store.RangeAsync(remainingRange, pageOptions, cancellationToken).InPlace();
            startRevision = startRevision == 0 ? page.Revision : startRevision;
            IEnumerable<Task<bool>> requeueTasks = page.Items.Select(pair => RequeueAsync(keys.DeadLetters.IdOf(pair), cancellationToken).AsTask());
            count += (await Task.WhenAll(requeueTasks).InPlace()).Count(static isRequeued => isRequeued);
            remainingRange = page.More ? remainingRange.After(page.Items[^1].Key) : null;
        }
        return count;
    }

    public async ValueTask<bool> RetryNowAsync(string id, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        if (!QueueItemId.IsValid(id))
            return false;
        using SpaceReserveScope reserveScope = new(SpaceReserveUse.CleanupStep);
        Transaction readTransaction = Transaction.Always(
            Operation.Range(keys.Claims.SingleKeyRange(id)), Operation.Range(keys.Attempts.SingleKeyRange(id)));
        while ((await store.TransactAsync(readTransaction, cancellationToken).InPlace())
            .Results is [RangeResult { Items: [var claim] }, RangeResult record])
        {
            // A canceled attempt is not counted. Otherwise retrying the last attempt would make the item a dead letter.
            AttemptRecord decrementedAttempts = new(Math.Max(0, AttemptRecord.Read(record.Items.SingleOrDefault()).Count - 1), RestartedReason);
            Operation[] change = ClaimRecord.Read(claim).State switch
            {
                QueueItemState.Running => [keys.Claims.Delete(id), Operation.Put(keys.Attempts.Key(id), decrementedAttempts.Encode())],
                QueueItemState.Delayed => keys.EndDelayOperations(id),
                _ => RequeueOperations(id),
            };
            Transaction retryTransaction = Transaction.When(
                Compare.ModRevision(keys.Claims.SingleKeyRange(id)).Equal(claim.ModRevision)).Then(change);
            if (await store.TryCommitAsync(retryTransaction, cancellationToken).InPlace() is null or { Succeeded: true })
                return true;
        }
        return false;
    }

    private static Transaction WhenExistsIn(QueueKeys.KeyFolder folder, string id) =>
        Transaction.When(Compare.Version(folder.SingleKeyRange(id)).NotEqual(0));

    private Operation[] RequeueOperations(string id) => [keys.DeadLetters.Delete(id), keys.Claims.Delete(id)];

    private async ValueTask<bool> ChangeAsync(
        QueueKeys.KeyFolder folder, string id, Func<string, Operation[]> change, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        return QueueItemId.IsValid(id)
            && await store.TryCommitAsync(WhenExistsIn(folder, id).Then(change(id)), cancellationToken).InPlace() is null or { Succeeded: true };
    }
}
