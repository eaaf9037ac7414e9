using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Reads the state of one queue for operators. It writes nothing, and needs no watch or lease.</summary>
internal sealed class QueueInspector(QueueContext context, QueueKeyLayout keys)
{
    private const int PageSizeMax = 1000;
    private const int ParallelReadsMax = 16;
    private const int FailingItemAttemptThreshold = 5;

    private static readonly RangeOptions FirstPageOptions = new() { KeysOnly = true, Limit = 100 };
    private static readonly RangeOptions PageOptions = new() { Limit = 1000 };

    private IKeyValueStore Store => context.Store;

    public async ValueTask<QueueStatus> GetStatusAsync(OldestReadyItemFinder oldestReadyFinder, CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder[] folders = [keys.Items, keys.Claims, keys.DeadLetters];
        Operation[] reads = [.. folders.Select(static folder => Operation.Range(folder.AllKeys, FirstPageOptions)), Operation.Range(keys.PausedKey)];
        TransactionResult result = await Store.TransactAsync(Transaction.Always(reads), cancellationToken).InPlace();
        long[] counts = [.. folders.Zip(result.Results, CountQueueOwnedKeys)];
        (long itemCount, long claimCount, long deadLetterCount) = (counts[0], counts[1], counts[2]);
        string? oldestReadyId = await oldestReadyFinder.FindAsync(keys, cancellationToken).InPlace();
        TimeSpan? age = oldestReadyId is null ? TimeSpan.Zero : context.Now - QueueItemIdCodec.DueTimeOf(oldestReadyId);
        return new QueueStatus(
            Math.Max(0, itemCount - deadLetterCount), Math.Max(0, itemCount - claimCount), deadLetterCount, age < TimeSpan.Zero ? TimeSpan.Zero : age)
        {
            IsPaused = ((RangeResult)result.Results[^1]).Count > 0,
        };
    }

    public async ValueTask<QueueConsumerActivity> GetActivityAsync(CancellationToken cancellationToken)
    {
        RangeOptions countOnlyOptions = new() { CountOnly = true };
        Transaction readTransaction = Transaction.Always(
            Operation.Range(keys.HandlerPresenceKeys.AllKeys, countOnlyOptions), Operation.Range(keys.WaitingProcessKeys.AllKeys, countOnlyOptions),
            Operation.Range(keys.LegacyConsumersRange, PageOptions),
            Operation.Range(keys.Attempts.AllKeys, PageOptions));
        RangeResult[] rangeResults = [.. (await Store.TransactAsync(readTransaction, cancellationToken).InPlace()).Results.Cast<RangeResult>()];
        int legacyConsumerCount = rangeResults[2].Items.Count(LockKeyMatcher.Matches);
        List<(string Id, QueueItemClaimRecord Claim)> runningClaims = await FindClaimsAsync(
            QueueItemState.Running, null, int.MaxValue, cancellationToken).InPlace();
        DateTimeOffset now = context.Now;
        return new QueueConsumerActivity(
            (int)Math.Max(rangeResults[0].Count, rangeResults[1].Count) + legacyConsumerCount, legacyConsumerCount > 0
                || runningClaims.Any(static entry => entry.Claim.Since is null), runningClaims.Count,
            runningClaims.Count(entry => now > entry.Claim.Until), runningClaims.Min(static entry => entry.Claim.Since),
            rangeResults[3].Items.Count(
                pair => QueueItemIdCodec.IsValid(keys.Attempts.IdOf(pair)) && DeliveryAttemptRecord.Read(pair).Count >= FailingItemAttemptThreshold));
    }

    public async ValueTask<QueueItemPage> ListAsync(QueueItemState state, string? after, int limit, CancellationToken cancellationToken)
    {
        if (limit is < 1 or > PageSizeMax)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"The limit is {limit}, but must be between 1 and 1,000.");
        if (after is not null && !QueueItemIdCodec.IsValid(after))
            throw new ArgumentException($"'{after}' is not the ID of a queue item. Pass the previous page's Next, or null.", nameof(after));
        List<(string Id, QueueItemClaimRecord Claim)> matchingClaims = await FindClaimsAsync(state, after, limit + 1, cancellationToken).InPlace();
        List<QueueItemInfo?> items = [];
        foreach ((string Id, QueueItemClaimRecord Claim)[] group in matchingClaims.Take(limit).Chunk(ParallelReadsMax))
            items.AddRange(await Task.WhenAll(group.Select(entry => ReadItemInfoAsync(entry.Id, entry.Claim, cancellationToken))).InPlace());
        return new QueueItemPage([.. items.OfType<QueueItemInfo>()], matchingClaims.Count > limit ? matchingClaims[limit - 1].Id : null);
    }

    // Subtracts the application's own keys that are on the first page. The count is therefore exact if the whole folder fits on that page.
    private static long CountQueueOwnedKeys(QueueKeyLayout.KeyFolder folder, OperationResult readResult) =>
        ((RangeResult)readResult).Count - ((RangeResult)readResult).Items.Count(pair => !QueueItemIdCodec.IsValid(folder.IdOf(pair)));

    private async ValueTask<List<(string Id, QueueItemClaimRecord Claim)>> FindClaimsAsync(
        QueueItemState state, string? afterId, int count, CancellationToken cancellationToken)
    {
        List<(string Id, QueueItemClaimRecord Claim)> matchingClaims = [];
        KeyRange? remainingRange = afterId is null ? keys.Claims.AllKeys : keys.Claims.Between(afterId + '\0', QueueKeyLayout.KeyFolder.IdRangeEnd);
        while (remainingRange is not null && matchingClaims.Count < count)
        {
            RangeResult page = await Store.RangeAsync(remainingRange, PageOptions, cancellationToken).InPlace();
            matchingClaims.AddRange(page.Items.Select(pair => (Id: keys.Claims.IdOf(pair), Claim: QueueItemClaimRecord.Read(pair)))
                .Where(entry => entry.Claim.State == state && QueueItemIdCodec.IsValid(entry.Id)));
            remainingRange = page.More ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        }
        return matchingClaims;
    }

    // Returns null if the item was completed or deleted meanwhile.
    private async Task<QueueItemInfo?> ReadItemInfoAsync(string id, QueueItemClaimRecord claim, CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder recordFolder = claim.State == QueueItemState.Dead ? keys.DeadLetters : keys.Attempts;
        Transaction readTransaction = Transaction.Always(
            Operation.Range(keys.Items.SingleKeyRange(id)), Operation.Range(recordFolder.SingleKeyRange(id)));
        return (await Store.TransactAsync(readTransaction, cancellationToken).InPlace())
            .Results is [RangeResult { Items: [var item] }, RangeResult record]
            ? new QueueItemInfo(id, item.Value, claim, DeliveryAttemptRecord.Read(record.Items.SingleOrDefault()), context.Now)
            : null;
    }
}
