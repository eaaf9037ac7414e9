using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Reads the state of one queue for operators. It writes nothing, and needs no watch or lease.</summary>
internal sealed class QueueInspector(QueueContext context, QueueKeyLayout keyLayout, ClaimFinder claimFinder)
{
    /// <summary>After this many attempts, an item that is still retried is reported.</summary>
    public const int FailingItemAttemptThreshold = 5;

    private const int PageSizeMax = 1000;
    private const int PageValueBytesMax = 16 << 20;
    private const int ParallelReadsMax = 16;

    private static readonly RangeOptions FirstPageOptions = new() { KeysOnly = true, Limit = 100 };
    private static readonly RangeOptions BlockerPageOptions = new() { Limit = 100 };
    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };
    private static readonly RangeOptions PageOptions = new() { Limit = 1000 };

    private IKeyValueStore Store => context.Store;

    public async ValueTask<QueueStatus> GetStatusAsync(
        OldestReadyItemFinder oldestReadyFinder, DueItemFinder? dueItemFinder, OldestGroupedItemFinder oldestGroupedFinder,
        CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder[] folders = [keyLayout.Items, keyLayout.Claims, keyLayout.DeadLetters];
        Operation[] reads =
        [
            .. folders.Select(static folder => Operation.Range(folder.AllKeys, FirstPageOptions)),
            Operation.Range(keyLayout.Groups.Values.AllKeys, CountOnlyOptions), Operation.Range(keyLayout.Groups.AllOpenMarks, CountOnlyOptions),
            Operation.Range(keyLayout.Groups.AllBacklogs, CountOnlyOptions), Operation.Range(keyLayout.Groups.Blockers.AllKeys, BlockerPageOptions),
            Operation.Range(keyLayout.ConsumersRange, CountOnlyOptions), Operation.Range(keyLayout.PausedKey),
        ];
        // Three nested transactions of three reads count as six operations, so a store with a low limit accepts them.
        TransactionResult result = await Store.TransactAsync(
            Transaction.Always([.. reads.Chunk(3).Select(static part => Operation.Nested(Transaction.Always(part)))]), cancellationToken).InPlace();
        RangeResult[] results = [.. result.Results.SelectMany(static part => ((TransactionResult)part).Results).Cast<RangeResult>()];
        long[] counts = [.. folders.Zip(results, CountQueueOwnedKeys)];
        RangeResult[] groupResults = results[folders.Length..];
        (long groupedCount, long ticketCount, RangeResult blockers) = (groupResults[0].Count, groupResults[1].Count, groupResults[3]);
        (long depth, long ready, long deadLetterCount) =
            (Math.Max(0, counts[0] - ticketCount + groupedCount - counts[2]), Math.Max(0, counts[0] - counts[1]), counts[2]);
        (long dueCount, string? firstDueId) = dueItemFinder is not null && counts[1] > deadLetterCount && results[^2].Count == 0
            ? await dueItemFinder.FindAsync(context, keyLayout, cancellationToken).InPlace()
            : default;
        string? oldestReadyId = new[] { await oldestReadyFinder.FindAsync(keyLayout, cancellationToken).InPlace(), firstDueId }
            .Min(StringComparer.Ordinal);
        string? oldestGroupedId = groupedCount > 0 ? await oldestGroupedFinder.FindAsync(keyLayout, cancellationToken).InPlace() : null;
        (TimeSpan? readyAge, TimeSpan? groupedAge) = (AgeOf(oldestReadyId), AgeOf(oldestGroupedId));
        return new QueueStatus(depth, Math.Min(depth, ready + dueCount), deadLetterCount, readyAge)
        {
            OldestWaitingAge = groupedAge > readyAge ? groupedAge : readyAge,
            IsPaused = results[^1].Count > 0,
            Revision = result.Revision,
            WaitingInGroups = groupResults[2].Count,
            BlockedGroupCount = blockers.Count,
            BlockedGroups = [.. blockers.Items.Select(pair => new BlockedGroup(keyLayout.Groups.Blockers.IdOf(pair), pair))],
        };
    }

    /// <summary>Returns the IDs of the running items, each with the revision of its claim.</summary>
    public async ValueTask<Dictionary<string, long>> FindRunningAsync(CancellationToken cancellationToken) =>
        (await claimFinder.FindRunningAsync(keyLayout, cancellationToken).InPlace())
            .ToDictionary(static entry => entry.Id, static entry => entry.Claim.Revision);

    public async ValueTask<QueueConsumerActivity> GetActivityAsync(CancellationToken cancellationToken)
    {
        Transaction readTransaction = Transaction.Always(
            Operation.Range(keyLayout.HandlerPresenceKeys.AllKeys, CountOnlyOptions),
            Operation.Range(keyLayout.WaitingProcessKeys.AllKeys, CountOnlyOptions),
            Operation.Range(keyLayout.Attempts.AllKeys, PageOptions));
        RangeResult[] rangeResults = [.. (await Store.TransactAsync(readTransaction, cancellationToken).InPlace()).Results.Cast<RangeResult>()];
        List<(string Id, QueueItemClaimRecord Claim)> runningClaims = await claimFinder.FindRunningAsync(keyLayout, cancellationToken).InPlace();
        DateTimeOffset now = context.Now;
        return new QueueConsumerActivity(
            (int)Math.Max(rangeResults[0].Count, rangeResults[1].Count), runningClaims.Count,
            runningClaims.Count(entry => now > entry.Claim.DueOrOverdueAt), now - runningClaims.Max(static entry => entry.Claim.StateEnteredAt),
            rangeResults[2].Items.Count(
                pair => QueueItemIdCodec.IsValid(keyLayout.Attempts.IdOf(pair))
                    && DeliveryAttemptRecord.Decode(pair).Count >= FailingItemAttemptThreshold));
    }

    /// <summary>Returns how many items wait behind each of the given first items.</summary>
    public async ValueTask<long[]> CountBacklogsAsync(IEnumerable<string> ids, CancellationToken cancellationToken)
    {
        IEnumerable<Operation> reads = ids.Select(id => Operation.Range(keyLayout.Groups.BacklogOf(id).AllKeys, CountOnlyOptions));
        return [.. (await new OperationBatcher(Store).ReadAsync(reads, cancellationToken).InPlace()).Select(static result => result.Count)];
    }

    public async ValueTask<QueueItemPage> ListAsync(QueueItemState state, string? after, int limit, CancellationToken cancellationToken)
    {
        ValidatePage(after, limit);
        if (state is not (QueueItemState.Running or QueueItemState.Delayed or QueueItemState.Dead))
            throw new ArgumentOutOfRangeException(nameof(state), state, "Pass Running, Delayed or Dead. For a group, call ListGroupItemsAsync.");
        List<(string Id, QueueItemClaimRecord Claim)> claims =
            await claimFinder.FindAsync(keyLayout, state, after, limit + 1, cancellationToken).InPlace();
        return await ReadPageAsync(
            [.. claims.Select(static entry => entry.Id)], limit,
            id => ReadItemInfoAsync(id, claims.Find(entry => entry.Id == id).Claim, cancellationToken)).InPlace();
    }

    /// <summary>Reads an item at a revision, or returns null if it does not exist. Without a claim, the item has the given state.</summary>
    public async Task<QueueItemInfo?> ReadItemAsync(string id, QueueItemState unclaimedState, long revision, CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder[] folders = [keyLayout.ValuesOf(id), keyLayout.Claims, keyLayout.DeadLetters, keyLayout.Attempts];
        Transaction reads = Transaction.Always(
            [.. folders.Select(folder => Operation.Range(folder.SingleKeyRange(id), new RangeOptions { Revision = revision }))]);
        KeyValue?[] pairs = [.. (await Store.TransactAsync(reads, cancellationToken).InPlace()).Results
            .Select(static result => ((RangeResult)result).Items.SingleOrDefault())];
        QueueItemClaimRecord claim = pairs[1] is { } claimPair ? QueueItemClaimRecord.Decode(claimPair) : new(unclaimedState, StateEnteredAt: null);
        return pairs[0] is { } item ? new(id, item.Value, claim, DeliveryAttemptRecord.Decode(pairs[2] ?? pairs[3]), context.Now) : null;
    }

    public static void ValidatePage(string? after, int limit)
    {
        if (limit is < 1 or > PageSizeMax)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"The limit is {limit}, but must be between 1 and 1,000.");
        if (after is not null && !QueueItemIdCodec.IsValid(after))
            throw new ArgumentException($"'{after}' is not the ID of a queue item. Pass the previous page's Next, or null.", nameof(after));
    }

    /// <summary>Reads the first items of a list. The list must be longer than the limit if more items follow.</summary>
    public static async ValueTask<QueueItemPage> ReadPageAsync(string[] ids, int limit, Func<string, Task<QueueItemInfo?>> readItem)
    {
        List<QueueItemInfo?> items = [];
        foreach (string[] batch in ids.Take(limit).Chunk(ParallelReadsMax))
        {
            items.AddRange(await Task.WhenAll(batch.Select(readItem)).InPlace());
            if (items.Sum(static item => (long?)item?.Value.Length) >= PageValueBytesMax)
                break;
        }
        return new QueueItemPage([.. items.OfType<QueueItemInfo>()], ids.Length > items.Count ? ids[items.Count - 1] : null);
    }

    // Subtracts the application's own keys that are on the first page. The count is therefore exact if the whole folder fits on that page.
    private static long CountQueueOwnedKeys(QueueKeyLayout.KeyFolder folder, RangeResult page) =>
        page.Count - page.Items.Count(pair => !QueueItemIdCodec.IsValid(folder.IdOf(pair)));

    private TimeSpan? AgeOf(string? id)
    {
        TimeSpan? age = id is null ? TimeSpan.Zero : context.Now - QueueItemIdCodec.DueTimeOf(id);
        return age < TimeSpan.Zero ? TimeSpan.Zero : age;
    }

    // Returns null if the item was completed or deleted meanwhile.
    private async Task<QueueItemInfo?> ReadItemInfoAsync(string id, QueueItemClaimRecord claim, CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder recordFolder = claim.State == QueueItemState.Dead ? keyLayout.DeadLetters : keyLayout.Attempts;
        Transaction readTransaction = Transaction.Always(
            Operation.Range(keyLayout.ValuesOf(id).SingleKeyRange(id)), Operation.Range(recordFolder.SingleKeyRange(id)));
        return (await Store.TransactAsync(readTransaction, cancellationToken).InPlace())
            .Results is [RangeResult { Items: [var item] }, RangeResult attemptRecordResult]
            ? new QueueItemInfo(id, item.Value, claim, DeliveryAttemptRecord.Decode(attemptRecordResult.Items.SingleOrDefault()), context.Now)
            : null;
    }
}
