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
        OldestReadyItemFinder oldestReadyFinder, DueItemFinder dueItemFinder, CancellationToken cancellationToken)
    {
        QueueKeyLayout.KeyFolder[] folders = [keyLayout.Items, keyLayout.Claims, keyLayout.DeadLetters];
        Operation[] reads =
        [
            .. folders.Select(static folder => Operation.Range(folder.AllKeys, FirstPageOptions)),
            Operation.Range(keyLayout.Groups.Values.AllKeys, CountOnlyOptions), Operation.Range(keyLayout.Groups.AllOpenMarks, CountOnlyOptions),
            Operation.Range(keyLayout.Groups.AllBacklogs, CountOnlyOptions), Operation.Range(keyLayout.Groups.Blockers.AllKeys, BlockerPageOptions),
            Operation.Range(keyLayout.ConsumersRange, CountOnlyOptions), Operation.Range(keyLayout.PausedKey),
        ];
        TransactionResult result = await Store.TransactAsync(Transaction.Always(reads), cancellationToken).InPlace();
        long[] counts = [.. folders.Zip(result.Results, CountQueueOwnedKeys)];
        RangeResult[] groupResults = [.. result.Results.Skip(folders.Length).Cast<RangeResult>()];
        (long groupedCount, long ticketCount, RangeResult blockers) = (groupResults[0].Count, groupResults[1].Count, groupResults[3]);
        (long depth, long ready, long deadLetterCount) =
            (Math.Max(0, counts[0] - ticketCount + groupedCount - counts[2]), Math.Max(0, counts[0] - counts[1]), counts[2]);
        (long dueCount, string? firstDueId) = counts[1] > deadLetterCount && result.Results[^2] is RangeResult { Count: 0 }
            ? await dueItemFinder.FindAsync(context, keyLayout, cancellationToken).InPlace()
            : default;
        string? oldestReadyId = new[] { await oldestReadyFinder.FindAsync(keyLayout, cancellationToken).InPlace(), firstDueId }
            .Min(StringComparer.Ordinal);
        TimeSpan? oldestReadyAge = oldestReadyId is null ? TimeSpan.Zero : context.Now - QueueItemIdCodec.DueTimeOf(oldestReadyId);
        return new QueueStatus(
            depth, Math.Min(depth, ready + dueCount), deadLetterCount, oldestReadyAge < TimeSpan.Zero ? TimeSpan.Zero : oldestReadyAge)
        {
            IsPaused = ((RangeResult)result.Results[^1]).Count > 0,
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

    public async ValueTask<QueueItemPage> ListAsync(QueueItemState state, string? after, int limit, CancellationToken cancellationToken)
    {
        if (limit is < 1 or > PageSizeMax)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"The limit is {limit}, but must be between 1 and 1,000.");
        if (after is not null && !QueueItemIdCodec.IsValid(after))
            throw new ArgumentException($"'{after}' is not the ID of a queue item. Pass the previous page's Next, or null.", nameof(after));
        List<(string Id, QueueItemClaimRecord Claim)> matchingClaims =
            await claimFinder.FindAsync(keyLayout, state, after, limit + 1, cancellationToken).InPlace();
        List<QueueItemInfo?> items = [];
        foreach ((string Id, QueueItemClaimRecord Claim)[] group in matchingClaims.Take(limit).Chunk(ParallelReadsMax))
        {
            items.AddRange(await Task.WhenAll(group.Select(entry => ReadItemInfoAsync(entry.Id, entry.Claim, cancellationToken))).InPlace());
            if (items.Sum(static item => (long?)item?.Value.Length) >= PageValueBytesMax)
                break;
        }
        return new QueueItemPage([.. items.OfType<QueueItemInfo>()], matchingClaims.Count > items.Count ? matchingClaims[items.Count - 1].Id : null);
    }

    // Subtracts the application's own keys that are on the first page. The count is therefore exact if the whole folder fits on that page.
    private static long CountQueueOwnedKeys(QueueKeyLayout.KeyFolder folder, OperationResult readResult) =>
        ((RangeResult)readResult).Count - ((RangeResult)readResult).Items.Count(pair => !QueueItemIdCodec.IsValid(folder.IdOf(pair)));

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
