using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Reads the state of one queue for operators. It writes nothing, and needs no watch or lease.</summary>
internal sealed class QueueInspector(QueueContext context, QueueKeys keys)
{
    private const int LimitMax = 1000;
    private const int ParallelReadsMax = 16;
    private const int FailingAttemptsMin = 5;

    private static readonly RangeOptions FirstKeys = new() { KeysOnly = true, Limit = 100 };
    private static readonly RangeOptions PageOptions = new() { Limit = 1000 };

    private IKeyValueStore Store => context.Store;

    public async ValueTask<QueueStatus> GetStatusAsync(OldestReadySearch search, CancellationToken cancellationToken)
    {
        QueueKeys.Folder[] folders = [keys.Items, keys.Claims, keys.DeadLetters];
        Operation[] reads = [.. folders.Select(static folder => Operation.Range(folder.All, FirstKeys)), Operation.Range(keys.Paused)];
        TransactionResult result = await Store.TransactAsync(Transaction.Always(reads), cancellationToken).InPlace();
        long[] counts = [.. folders.Zip(result.Results, Count)];
        (long items, long claims, long dead) = (counts[0], counts[1], counts[2]);
        string? first = await search.FindAsync(keys, cancellationToken).InPlace();
        TimeSpan? age = first is null ? TimeSpan.Zero : context.Now - ItemId.DueTimeOf(first);
        return new QueueStatus(Math.Max(0, items - dead), Math.Max(0, items - claims), dead, age < TimeSpan.Zero ? TimeSpan.Zero : age)
        {
            IsPaused = ((RangeResult)result.Results[^1]).Count > 0,
        };
    }

    public async ValueTask<QueueActivity> GetActivityAsync(CancellationToken cancellationToken)
    {
        RangeOptions countOnly = new() { CountOnly = true };
        Transaction read = Transaction.Always(
            Operation.Range(keys.Handlers.All, countOnly), Operation.Range(keys.Waiting.All, countOnly),
            Operation.Range(keys.LegacyConsumers, PageOptions),
            Operation.Range(keys.Attempts.All, PageOptions));
        RangeResult[] found = [.. (await Store.TransactAsync(read, cancellationToken).InPlace()).Results.Cast<RangeResult>()];
        int legacyConsumers = found[2].Items.Count(ContenderKey.Matches);
        List<(string Id, ClaimRecord Claim)> running = await FindAsync(QueueItemState.Running, null, int.MaxValue, cancellationToken).InPlace();
        DateTimeOffset now = context.Now;
        return new QueueActivity(
            (int)Math.Max(found[0].Count, found[1].Count) + legacyConsumers, legacyConsumers > 0
                || running.Any(static entry => entry.Claim.Since is null), running.Count,
            running.Count(entry => now > entry.Claim.Until), running.Min(static entry => entry.Claim.Since),
            found[3].Items.Count(pair => ItemId.IsValid(keys.Attempts.IdOf(pair)) && AttemptRecord.Read(pair).Count >= FailingAttemptsMin));
    }

    public async ValueTask<QueueItemPage> ListAsync(QueueItemState state, string? after, int limit, CancellationToken cancellationToken)
    {
        if (limit is < 1 or > LimitMax)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"The limit is {limit}, but must be between 1 and 1,000.");
        if (after is not null && !ItemId.IsValid(after))
            throw new ArgumentException($"'{after}' is not the ID of a queue item. Pass the previous page's Next, or null.", nameof(after));
        List<(string Id, ClaimRecord Claim)> found = await FindAsync(state, after, limit + 1, cancellationToken).InPlace();
        List<QueueItemInfo?> items = [];
        foreach ((string Id, ClaimRecord Claim)[] group in found.Take(limit).Chunk(ParallelReadsMax))
            items.AddRange(await Task.WhenAll(group.Select(entry => DescribeAsync(entry.Id, entry.Claim, cancellationToken))).InPlace());
        return new QueueItemPage([.. items.OfType<QueueItemInfo>()], found.Count > limit ? found[limit - 1].Id : null);
    }

    // Subtracts the application's own keys that are on the first page. The count is therefore exact if the whole folder fits on that page.
    private static long Count(QueueKeys.Folder folder, OperationResult read) =>
        ((RangeResult)read).Count - ((RangeResult)read).Items.Count(pair => !ItemId.IsValid(folder.IdOf(pair)));

    private async ValueTask<List<(string Id, ClaimRecord Claim)>> FindAsync(
        QueueItemState state, string? after, int count, CancellationToken cancellationToken)
    {
        List<(string Id, ClaimRecord Claim)> found = [];
        KeyRange? remaining = after is null ? keys.Claims.All : keys.Claims.Between(after + '\0', QueueKeys.Folder.End);
        while (remaining is not null && found.Count < count)
        {
            RangeResult page = await Store.RangeAsync(remaining, PageOptions, cancellationToken).InPlace();
            found.AddRange(page.Items.Select(pair => (Id: keys.Claims.IdOf(pair), Claim: ClaimRecord.Read(pair)))
                .Where(entry => entry.Claim.State == state && ItemId.IsValid(entry.Id)));
            remaining = page.More ? remaining.After(page.Items[^1].Key) : null;
        }
        return found;
    }

    // Returns null if the item was completed or deleted meanwhile.
    private async Task<QueueItemInfo?> DescribeAsync(string id, ClaimRecord claim, CancellationToken cancellationToken)
    {
        QueueKeys.Folder records = claim.State == QueueItemState.Dead ? keys.DeadLetters : keys.Attempts;
        Transaction read = Transaction.Always(Operation.Range(keys.Items.Single(id)), Operation.Range(records.Single(id)));
        return (await Store.TransactAsync(read, cancellationToken).InPlace()).Results is [RangeResult { Items: [var item] }, RangeResult record]
            ? new QueueItemInfo(id, item.Value, claim, AttemptRecord.Read(record.Items.SingleOrDefault()), context.Now)
            : null;
    }
}
