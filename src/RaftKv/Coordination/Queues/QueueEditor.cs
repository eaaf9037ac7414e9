using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Pauses one queue, and retries or deletes its items, for callers that do not hold those items.</summary>
internal sealed class QueueEditor(IKeyValueStore store, QueueKeyLayout keyLayout)
{
    private const int ConcurrentChangesMax = 64;

    public async ValueTask SetPausedAsync(bool isPaused, CancellationToken cancellationToken)
    {
        // An operator must be able to stop the handlers of a full store.
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        Operation change = isPaused ? Operation.Put(keyLayout.PausedKey.Start, default) : Operation.Delete(keyLayout.PausedKey);
        await store.TryCommitAsync(Transaction.Always(change), cancellationToken).InPlace();
    }

    public ValueTask<bool> CancelItemAsync(string id, CancellationToken cancellationToken) =>
        RemoveIfItemExistsAsync(keyLayout.ValuesOf(id ?? throw new ArgumentNullException(nameof(id))), id, cancellationToken);

    public async ValueTask<bool> CancelItemAsync(OptimisticTransaction transaction, string id)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        ArgumentNullException.ThrowIfNull(id);
        if (!QueueItemIdCodec.IsValid(id))
            return false;
        if (QueueItemIdCodec.HasGroup(id))
            return await CancelGroupedItemAsync(transaction, id).InPlace();
        if (await transaction.ReadAsync(keyLayout.Items.KeyText(id)).InPlace() is null)
            return false;
        transaction.Delete(keyLayout.Items.KeyText(id));
        transaction.Delete(keyLayout.Claims.KeyText(id));
        transaction.Delete(keyLayout.DeadLetters.KeyText(id));
        foreach (string suffix in (string[])["", QueueKeyLayout.DueDateKeySuffix, QueueKeyLayout.IndexKeySuffix,
            QueueKeyLayout.TraceContextKeySuffix, QueueKeyLayout.UnreadableByHandlersKeySuffix])
            transaction.Delete(keyLayout.Attempts.KeyText(id + suffix));
        return true;
    }

    public Operation CreateCancelItemOperation(string id)
    {
        ArgumentNullException.ThrowIfNull(id);
        return QueueItemIdCodec.IsValid(id)
            ? Operation.Nested(TransactionIfItemExists(keyLayout.ValuesOf(id), id).Then(keyLayout.OperationsToRemoveItem(id)))
            : throw new ArgumentException($"'{id}' is not the ID of a queue item. Pass the ID that the enqueue has returned.", nameof(id));
    }

    public ValueTask<bool> DeleteDeadLetterAsync(string id, CancellationToken cancellationToken) =>
        RemoveIfItemExistsAsync(keyLayout.DeadLetters, id, cancellationToken);

    public ValueTask<bool> RequeueDeadLetterAsync(string id, CancellationToken cancellationToken) =>
        CommitIfItemExistsAsync(keyLayout.DeadLetters, id, OperationsToRequeueDeadLetter, cancellationToken);

    public async ValueTask<long> RequeueAllDeadLettersAsync(CancellationToken cancellationToken)
    {
        (long requeuedCount, OperationBatcher batcher) = (0, new(store));
        List<(long SequenceNumber, string Id)> groupedLetters = [];
        for (DeadLetterPager pager = new(store, keyLayout, keysOnly: true); await pager.ReadNextAsync(cancellationToken).InPlace() is { } records;)
        {
            ILookup<bool, string> idsByHasGroup = records.Select(keyLayout.DeadLetters.IdOf).ToLookup(QueueItemIdCodec.HasGroup);
            requeuedCount += await ChangeEachAsync(idsByHasGroup[false], id => RequeueDeadLetterAsync(id, cancellationToken)).InPlace();
            List<RangeResult> tickets = await batcher.ReadAsync(
                idsByHasGroup[true].Select(id => Operation.Range(keyLayout.Items.SingleKeyRange(id))), cancellationToken).InPlace();
            groupedLetters.AddRange(tickets.SelectMany(static ticket => ticket.Items)
                .Select(pair => (GroupTicket.Decode(pair)?.Position.SequenceNumber ?? 0, keyLayout.Items.IdOf(pair))));
        }
        // A consumer must not see a letter before the earlier ones of its group.
        IEnumerable<Operation> requeues = groupedLetters.OrderBy(static letter => letter.SequenceNumber).Select(
            letter => Operation.Nested(TransactionIfItemExists(keyLayout.DeadLetters, letter.Id).Then(OperationsToRequeueDeadLetter(letter.Id))));
        return requeuedCount + await batcher.CommitAsync(requeues, cancellationToken).InPlace();
    }

    /// <summary>Changes several items at a time, and returns for how many the change has returned true.</summary>
    public static async ValueTask<long> ChangeEachAsync(IEnumerable<string> ids, Func<string, ValueTask<bool>> change)
    {
        long changedCount = 0;
        foreach (string[] batch in ids.Chunk(ConcurrentChangesMax))
            changedCount += (await Task.WhenAll(batch.Select(id => change(id).AsTaskInPlace())).InPlace()).Count(static isChanged => isChanged);
        return changedCount;
    }

    /// <param name="id">The item's ID.</param>
    /// <param name="claimRevision">The revision of the only claim to end, or null for any.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<bool> RetryNowAsync(string id, long? claimRevision, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        if (!QueueItemIdCodec.IsValid(id))
            return false;
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        Transaction readTransaction = Transaction.Always(
            Operation.Range(keyLayout.Claims.SingleKeyRange(id)), Operation.Range(keyLayout.Attempts.SingleKeyRange(id)));
        while ((await store.TransactAsync(readTransaction, cancellationToken).InPlace())
            .Results is [RangeResult { Items: [var claim] }, RangeResult attemptRecordResult]
            && claim.ModRevision == (claimRevision ?? claim.ModRevision))
        {
            // A canceled attempt is not counted. Otherwise retrying the last attempt would make the item a dead letter.
            DeliveryAttemptRecord decrementedAttempts = new(
                Math.Max(0, DeliveryAttemptRecord.Decode(attemptRecordResult.Items.SingleOrDefault()).Count - 1),
                DeliveryAttemptRecord.CanceledForRetryReason);
            Operation[] retryOperations = QueueItemClaimRecord.Decode(claim).State switch
            {
                QueueItemState.Running =>
                    [keyLayout.Claims.CreateDeleteOperation(id), Operation.Put(keyLayout.Attempts.Key(id), decrementedAttempts.Encode())],
                QueueItemState.Delayed => keyLayout.OperationsToEndDelay(id),
                _ => OperationsToRequeueDeadLetter(id),
            };
            Transaction retryTransaction = Transaction.When(
                Compare.ModRevision(keyLayout.Claims.SingleKeyRange(id)).Equal(claim.ModRevision)).Then(retryOperations);
            if (await store.TryCommitAsync(retryTransaction, cancellationToken).InPlace() is null or { Succeeded: true })
                return true;
        }
        return false;
    }

    private static Transaction TransactionIfItemExists(QueueKeyLayout.KeyFolder folder, string id) =>
        Transaction.When(Compare.Version(folder.SingleKeyRange(id)).NotEqual(0));

    private Operation[] OperationsToRequeueDeadLetter(string id)
    {
        Operation[] deletions = [keyLayout.DeadLetters.CreateDeleteOperation(id), keyLayout.Claims.CreateDeleteOperation(id)];
        return QueueItemIdCodec.HasGroup(id) ? [.. deletions, keyLayout.Groups.Blockers.CreateDeleteOperation(id)] : deletions;
    }

    // The cancellation takes the place of the item's enqueue, if the same transaction has one.
    private async ValueTask<bool> CancelGroupedItemAsync(OptimisticTransaction transaction, string id)
    {
        string key = keyLayout.Items.KeyText(id);
        bool exists = transaction.FindPrepared(key) is { } prepared
            ? prepared.FirstMark is EnqueueMark
            : await transaction.ReadAsync(keyLayout.Groups.Values.KeyText(id)).InPlace() is not null;
        if (exists)
            transaction.BufferPrepared(key, CreateCancelItemOperation(id));
        return exists;
    }

    private async ValueTask<bool> RemoveIfItemExistsAsync(QueueKeyLayout.KeyFolder folder, string id, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        // Removing an item of a group can leave a vacant ticket, which is a put. The scope also reaches through a decorator that copies it.
        using ReservedSpaceAccessScope? reserveScope = QueueItemIdCodec.HasGroup(id) ? new(ReservedSpaceAccessReason.FreesSpace) : null;
        try
        {
            return await CommitIfItemExistsAsync(folder, id, keyLayout.OperationsToRemoveItem, cancellationToken).InPlace();
        }
        catch (RaftKvException refusal) when (refusal.Error == RaftKvError.NoSpace && reserveScope is not null)
        {
            // A client's reserve can be used up. Only the first item of a group really needs the put.
            foreach (Operation removal in (Operation[])[keyLayout.Groups.OperationToRemoveFromBacklog(id), keyLayout.OperationToRemoveDetached(id)])
            {
                if (await store.TryCommitAsync(TransactionIfItemExists(folder, id).Then(removal), cancellationToken).InPlace()
                    is null or { Results: [TransactionResult { Succeeded: true }] })
                    return true;
            }
            throw;
        }
    }

    private async ValueTask<bool> CommitIfItemExistsAsync(
        QueueKeyLayout.KeyFolder folder, string id, Func<string, Operation[]> createOperations, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        return QueueItemIdCodec.IsValid(id)
            && await store.TryCommitAsync(TransactionIfItemExists(folder, id).Then(createOperations(id)), cancellationToken)
                .InPlace() is null or { Succeeded: true };
    }
}
