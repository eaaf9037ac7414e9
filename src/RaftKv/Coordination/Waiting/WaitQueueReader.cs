using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Reads the keys of a <see cref="DistributedWaitQueue"/>, and tells them from other keys under the same name.</summary>
internal sealed class WaitQueueReader(IKeyValueStore store, string name)
{
    // The largest page that is read with values, which saves a second read from etcd 3.7. Larger pages omit values, because the application's own
    // values may be large.
    private const int PageSizeWithValuesMax = 4;
    private const int PageGrowthFactor = 4;

    private static readonly RangeOptions LocalCountOptions = new() { CountOnly = true, Serializable = true };

    private readonly byte[] _prefix = KeyRange.EncodeKey(name + "/");

    /// <summary>The range of the wait queue. It may also contain the application's records, and the queues of longer names.</summary>
    public KeyRange Keys => field ??= KeyRange.Prefix(_prefix);

    /// <summary>Whether a pair of <see cref="Keys"/> that was read with its value belongs to this wait queue.</summary>
    public bool IsWaiterOrHolderKey(KeyValue pair) => IsDirectChildKey(pair) && LockKeyMatcher.Matches(pair);

    /// <summary>Selects the pairs that belong to this wait queue, even if they were read without values.</summary>
    public async ValueTask<List<KeyValue>> SelectContendersAsync(RangeResult page, CancellationToken cancellationToken)
    {
        if (StoreContext.Of(store).IsEmbedded || page.Items.Any(static pair => pair.Lease != 0)
            || !page.Items.Any(pair => IsDirectChildKey(pair) && LockKeyMatcher.HasLockKeyName(pair)))
        {
            return [.. page.Items.Where(IsWaiterOrHolderKey)];
        }
        // Sort by value, because etcd 3.7 otherwise omits the leases from a keys-only read.
        RangeOptions optionsWithLeases = new()
        {
            SortBy = SortBy.Value,
            KeysOnly = true,
            CreateRevisionMin = page.Items.Min(static pair => pair.CreateRevision),
            CreateRevisionMax = page.Items.Max(static pair => pair.CreateRevision),
        };
        RangeResult rereadPage = await store.RangeAsync(Keys, optionsWithLeases, cancellationToken).InPlace();
        ILookup<string, KeyValue> contenders = rereadPage.Items.Where(IsWaiterOrHolderKey).ToLookup(static pair => pair.KeyText);
        return [.. page.Items.SelectMany(pair => contenders[pair.KeyText])];
    }

    /// <summary>Whether a caller that arrived now could proceed without waiting.</summary>
    public async ValueTask<bool> CanAcquireImmediatelyAsync(AcquisitionRule rule, CancellationToken cancellationToken)
    {
        List<KeyValue>? contenders;
        if (rule.HolderLimit is not null)
        {
            // A count saves reading every holder. It can only admit a caller, because it includes other keys under the name.
            if (rule.AdmitsImmediately((await store.RangeAsync(Keys, LocalCountOptions, cancellationToken).InPlace()).Count + 1))
                return true;
        }
        else
        {
            (contenders, _) = await ReadPredecessorsAsync(rule, ownEntry: null, allowsStaleRead: true, cancellationToken).InPlace();
            if (rule.FindChangeToAwait(Keys, contenders!) is null)
                return true;
        }
        // Confirm with a linearizable read, because this member may not have applied the holder's release yet.
        (contenders, _) = await ReadPredecessorsAsync(rule, ownEntry: null, allowsStaleRead: false, cancellationToken).InPlace();
        return rule.FindChangeToAwait(Keys, contenders!) is null;
    }

    /// <summary>The oldest key of the queue with its value, or null if the queue is empty; and the revision of the read.</summary>
    public async ValueTask<(KeyValue? First, long Revision)> ReadFirstContenderAsync(CancellationToken cancellationToken)
    {
        for (int limit = 1; ; limit = NextPageSize(limit))
        {
            RangeOptions oldestFirstOptions = new() { SortBy = SortBy.CreateRevision, Limit = limit, KeysOnly = limit > PageSizeWithValuesMax };
            RangeResult page = await store.RangeAsync(Keys, oldestFirstOptions, cancellationToken).InPlace();
            if (await SelectContendersAsync(page, oldestFirstOptions, cancellationToken).InPlace() is not [var firstContender, ..])
            {
                if (page.More)
                    continue;
                return (null, page.Revision);
            }
            KeyValue? contenderWithValue = oldestFirstOptions.KeysOnly
                ? await store.GetAsync(firstContender.Key, cancellationToken: cancellationToken).InPlace()
                : firstContender;
            // The key may have been deleted between the two reads.
            if (contenderWithValue?.CreateRevision == firstContender.CreateRevision)
                return (contenderWithValue, page.Revision);
        }
    }

    /// <summary>Reads the keys older than the caller's key, or than a new key, newest first, and only as many as the rule needs.</summary>
    /// <returns>The keys, or null if the caller's key is not in the queue; and the revision of the read.</returns>
    public async ValueTask<(List<KeyValue>? Older, long Revision)> ReadPredecessorsAsync(
        AcquisitionRule rule, WaitQueueEntry? ownEntry, bool allowsStaleRead, CancellationToken cancellationToken)
    {
        for (int limit = (int)Math.Min(int.MaxValue, rule.PredecessorPageSize + 1L); ; limit = NextPageSize(limit))
        {
            RangeOptions newestFirstOptions = new()
            {
                SortBy = SortBy.CreateRevision,
                Descending = true,
                CreateRevisionMax = ownEntry?.CreateRevision ?? 0,
                Limit = limit,
                KeysOnly = !rule.NeedsPredecessorValues && limit > PageSizeWithValuesMax,
                Serializable = allowsStaleRead,
            };
            RangeResult page = rule.LeaseIdPrefix.Length == 0
                ? await store.RangeAsync(Keys, newestFirstOptions, cancellationToken).InPlace()
                : await ReadOutsidePrefixAsync(rule.LeaseIdPrefix, ownEntry, newestFirstOptions, cancellationToken).InPlace();
            List<KeyValue> predecessors = await SelectContendersAsync(page, newestFirstOptions, cancellationToken).InPlace();
            if (ownEntry is not null && predecessors.RemoveAll(pair => pair.CreateRevision == ownEntry.CreateRevision) == 0)
                return (null, page.Revision);
            if (!page.More || rule.CanDecideFromPredecessors(predecessors))
                return (predecessors, page.Revision);
        }
    }

    /// <summary>Counts the keys that are older than the caller's key, and reads only the newer keys and those that have changed.</summary>
    /// <remarks>
    /// The store's count includes the application's keys. So this checks each key once, for all waiters of the process. An unchecked key could only
    /// make the result too high.
    /// </remarks>
    /// <param name="ownEntry">The caller's key.</param>
    /// <param name="localQueue">Remembers up to which revision the keys are checked.</param>
    /// <param name="revisionMin">The read must not be older than this.</param>
    /// <param name="keysMax">The most keys to read.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <returns>Null if the read is inconclusive, so that the caller must list the older keys.</returns>
    public async ValueTask<long?> CountPredecessorsAsync(
        WaitQueueEntry ownEntry, WaiterPermitQueue localQueue, long revisionMin, int keysMax, CancellationToken cancellationToken)
    {
        long checkedRevision = localQueue.ContendersOnlyRevision;
        // Sort by value, because etcd 3.7 otherwise omits the leases from a keys-only read.
        RangeOptions changedKeysOptions = new()
        {
            ModRevisionMin = Math.Min(checkedRevision + 1, ownEntry.CreateRevision),
            SortBy = SortBy.Value,
            KeysOnly = true,
            Limit = keysMax,
            Serializable = true,
        };
        RangeResult page = await store.RangeAsync(Keys, changedKeysOptions, cancellationToken).InPlace();
        if (page.More || page.Revision < Math.Max(revisionMin, checkedRevision) || !page.Items.All(IsWaiterOrHolderKey)
            || !page.Items.Any(pair => pair.CreateRevision == ownEntry.CreateRevision))
            return null;
        localQueue.ContendersOnlyRevision = page.Revision;
        return page.Count - page.Items.Count(pair => pair.CreateRevision >= ownEntry.CreateRevision);
    }

    private static int NextPageSize(int limit) => (int)Math.Min(int.MaxValue, (long)limit * PageGrowthFactor);

    private bool IsDirectChildKey(KeyValue pair) => !pair.Key.Span[_prefix.Length..].Contains((byte)'/');

    private ValueTask<List<KeyValue>> SelectContendersAsync(RangeResult page, RangeOptions readOptions, CancellationToken cancellationToken) =>
        readOptions.KeysOnly ? SelectContendersAsync(page, cancellationToken) : new([.. page.Items.Where(IsWaiterOrHolderKey)]);

    // Reads a page from each side of a prefix, and the caller's own key, at one revision.
    private async ValueTask<RangeResult> ReadOutsidePrefixAsync(
        string prefix, WaitQueueEntry? ownEntry, RangeOptions pageOptions, CancellationToken cancellationToken)
    {
        KeyRange skippedRange = KeyRange.Prefix($"{name}/{prefix}");
        List<KeyRange> ranges = [KeyRange.Between(skippedRange.End!.Value, Keys.End!.Value), KeyRange.Between(_prefix, skippedRange.Start)];
        if (ownEntry is not null)
            ranges.Add(KeyRange.Single(ownEntry.Key));
        Transaction readTransaction = Transaction.Always([.. ranges.Select(range => Operation.Range(range, pageOptions))]);
        TransactionResult result = await store.TransactAsync(readTransaction, cancellationToken).InPlace();
        RangeResult[] pages = [.. result.Results.Cast<RangeResult>()];
        return new RangeResult
        {
            Revision = result.Revision,
            Count = pages.Sum(static part => part.Count),
            More = pages.Any(static part => part.More),
            Items = [.. pages.SelectMany(static part => part.Items)],
        };
    }
}
