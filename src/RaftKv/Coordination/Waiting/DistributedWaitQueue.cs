using System.Globalization;
using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>
/// The wait queue of one name: the keys <c>name/lease</c>, with the lease ID in lower-case hexadecimal, ordered by create revision. etcd's
/// <c>concurrency</c> package uses the same layout, so its clients share the queue.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="leasePool">The leases of this process.</param>
/// <param name="localWaiters">The wait queue keys of this process.</param>
/// <param name="waiterLimiter">Limits the waiters of this process.</param>
/// <param name="name">The primitive's name.</param>
internal sealed class DistributedWaitQueue(
    IKeyValueStore store, LeasePool leasePool, LocalWaiterRegistry localWaiters, WaiterConcurrencyLimiter waiterLimiter, string name)
{
    // The largest page that is read with values, which saves a second read from etcd 3.7. Larger pages omit values, because the application's own
    // values may be large.
    private const int PageSizeWithValuesMax = 4;
    private const int PageGrowthFactor = 4;

    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };
    private static readonly RangeOptions LocalCountOptions = new() { CountOnly = true, Serializable = true };

    private readonly byte[] _prefix = KeyRange.ToUtf8(name + "/");

    private enum WaitResult
    {
        Acquired,

        TimedOut,

        /// <summary>The key or its lease was lost, for example during a process pause. The caller must enter the queue again.</summary>
        Lost,
    }

    public string Name => name;

    /// <summary>The range of the wait queue. It may also contain the application's records, and the queues of longer names.</summary>
    public KeyRange Keys => field ??= KeyRange.Prefix(_prefix);

    /// <summary>Whether a pair of <see cref="Keys"/> that was read with its value belongs to this wait queue.</summary>
    public bool IsWaiterOrHolderKey(KeyValue pair) => IsDirectChildKey(pair) && LockKeyMatcher.Matches(pair);

    /// <summary>Selects the pairs that belong to this wait queue, even if they were read without values.</summary>
    public async ValueTask<List<KeyValue>> SelectContendersAsync(RangeResult page, CancellationToken cancellationToken)
    {
        if (StoreEnvironment.IsEmbedded(store) || page.Items.Any(static pair => pair.Lease != 0)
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

    /// <summary>Waits in the queue until the rule lets the caller proceed, or until the timeout. A failed wait leaves no key behind.</summary>
    /// <returns>The caller's entry, or null after the timeout; and whether a caller of this process was blocking it then.</returns>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<(WaitQueueEntry? WaitEntry, bool IsBlockedLocally)> WaitToAcquireAsync(
        AcquisitionRule rule, ReadOnlyMemory<byte> value, TimeSpan timeToLive, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        // Callers that never wait use a separate admission queue, so that waiters for the same name cannot block them.
        using WaiterConcurrencyLimiter.AdmissionTicket ticket = await waiterLimiter.EnqueueAsync(
            rule == AcquisitionRule.Unlimited ? name + "/" : name, rule, cancellationToken).InPlace();
        if (!await ticket.WaitForAdmissionAsync(deadline, cancellationToken).InPlace())
            return (null, true);
        try
        {
            return await WaitInStoreAsync(new AcquisitionRequest(rule, value, deadline, ticket), timeToLive, cancellationToken).InPlace();
        }
        catch (RaftKvException outage) when (outage.Error is RaftKvError.NoLeader or RaftKvError.Timeout)
        {
            ticket.FailQueuedCallers(outage);
            throw;
        }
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

    private static int NextPageSize(int limit) => (int)Math.Min(int.MaxValue, (long)limit * PageGrowthFactor);

    private bool IsDirectChildKey(KeyValue pair) => !pair.Key.Span[_prefix.Length..].Contains((byte)'/');

    private ValueTask<List<KeyValue>> SelectContendersAsync(RangeResult page, RangeOptions readOptions, CancellationToken cancellationToken) =>
        readOptions.KeysOnly ? SelectContendersAsync(page, cancellationToken) : new([.. page.Items.Where(IsWaiterOrHolderKey)]);

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<(WaitQueueEntry? WaitEntry, bool IsBlockedLocally)> WaitInStoreAsync(
        AcquisitionRequest request, TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        for (bool forceNewLease = false; ; forceNewLease = true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            HeldLease lease = await leasePool.ReuseOrGrantAsync(timeToLive, forceNewLease, cancellationToken).InPlace();
            bool isHeld = false;
            try
            {
                (WaitResult result, WaitQueueEntry? entry, KeyValue? blocker) = await EnterAndWaitAsync(lease, request, cancellationToken).InPlace();
                if (result == WaitResult.TimedOut)
                    return (null, localWaiters.Find(blocker!) is not null);
                isHeld = result == WaitResult.Acquired && entry!.IsHeld;
                if (isHeld)
                {
                    entry!.IsExclusiveHolder = request.Rule == AcquisitionRule.Exclusive;
                    return (entry, false);
                }
            }
            finally
            {
                // Revoking the lease also removes a key whose write has an unknown outcome.
                if (!isHeld)
                    await leasePool.DiscardAndRevokeAsync(lease).InPlace();
            }
        }
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<(WaitResult Result, WaitQueueEntry? WaitEntry, KeyValue? Blocker)> EnterAndWaitAsync(
        HeldLease lease, AcquisitionRequest request, CancellationToken cancellationToken)
    {
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken, lease.InternalLostToken);
        try
        {
            (WaitQueueEntry? entry, long queueLength) = await PutWaiterKeyAsync(lease, request, linkedCancellation.Token).InPlace();
            if (entry is null)
                return (WaitResult.Lost, null, null);
            request.Ticket.MarkKeyWritten(entry.CreateRevision, freeSlots: request.Rule.HolderLimit - queueLength ?? 0);
            (WaitResult result, KeyValue? blocker) = request.Rule.AdmitsImmediately(queueLength)
                ? (WaitResult.Acquired, null)
                : await WaitForPredecessorsAsync(entry, request, linkedCancellation.Token).InPlace();
            return (result, entry, blocker);
        }
        catch (RaftKvException leaseExpiredError) when (leaseExpiredError.Error == RaftKvError.LeaseNotFound)
        {
            // The lease expired unnoticed, in the pool or during a process pause.
            return (WaitResult.Lost, null, null);
        }
        catch (OperationCanceledException) when (linkedCancellation.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return (WaitResult.Lost, null, null);
        }
    }

    // Writes the caller's key and counts the queue in one transaction, so a caller that need not wait reads no keys. If the key already exists, it
    // comes from a delayed write by the lease's previous user.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<(WaitQueueEntry? WaitEntry, long Count)> PutWaiterKeyAsync(
        HeldLease lease, AcquisitionRequest request, CancellationToken cancellationToken)
    {
        byte[] key = [.. _prefix, .. KeyRange.ToUtf8(request.Rule.LeaseIdPrefix + lease.Id.ToString("x", CultureInfo.InvariantCulture))];
        Transaction enterTransaction = new(
            [Compare.CreateRevision(KeyRange.SingleWithoutCopy(key)).Equal(0)],
            [Operation.Put(key, request.Value, new PutOptions { Lease = lease.Id }), Operation.Range(Keys, CountOnlyOptions)],
            failure: []);
        TransactionResult? enterResult = await store.TryCommitAsync(enterTransaction, cancellationToken).InPlace();
        if (enterResult is not { Succeeded: true })
            return (null, 0);
        WaitQueueEntry entry = new(store, leasePool, lease, key, enterResult.Revision);
        entry.RegisterAsLocalWaiter(localWaiters);
        return (entry, ((RangeResult)enterResult.Results[1]).Count);
    }

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<(WaitResult Result, KeyValue? Blocker)> WaitForPredecessorsAsync(
        WaitQueueEntry entry, AcquisitionRequest request, CancellationToken cancellationToken)
    {
        (AcquisitionRule rule, _, WaitDeadline deadline, WaiterConcurrencyLimiter.AdmissionTicket ticket) = request;
        long revisionMin = entry.CreateRevision;
        while (true)
        {
            // Older keys can be deleted but never added. A stale read is therefore safe, provided that it includes the caller's own key.
            (List<KeyValue>? predecessors, long revision) = await ReadPredecessorsAsync(
                rule, entry, allowsStaleRead: true, cancellationToken).InPlace();
            if (revision < revisionMin)
                (predecessors, revision) = await ReadPredecessorsAsync(rule, entry, allowsStaleRead: false, cancellationToken).InPlace();
            if (predecessors is null)
                return (WaitResult.Lost, null);
            if (rule.FindChangeToAwait(Keys, predecessors) is not { } awaitedChange)
            {
                bool isEntryIntact = !rule.MustSignalSuccessor || await SignalSuccessorAsync(entry, cancellationToken).InPlace();
                return (isEntryIntact ? WaitResult.Acquired : WaitResult.Lost, null);
            }
            ticket.MarkBlocked();
            if (deadline.IsExpired)
                return (WaitResult.TimedOut, awaitedChange.Blocker);
            if (awaitedChange.IsSingleKeyDeletion && localWaiters.Find(awaitedChange.Blocker) is { } predecessor)
            {
                predecessor.NextLocalWaiter = entry;
                if (await deadline.WaitForReleaseAsync(predecessor, cancellationToken).InPlace() == entry)
                    return (WaitResult.Acquired, null);
                revisionMin = revision;
            }
            else
            {
                await deadline.WaitForChangeAsync(store, awaitedChange.Keys, revision, awaitedChange.OnlyDeletes, cancellationToken).InPlace();
                // The next read must be newer than the last, or it lacks the change. A caching proxy would repeat the last one forever.
                revisionMin = deadline.IsExpired ? revision : revision + 1;
            }
        }
    }

    // Reads the keys older than the caller's key, newest first, and only as many as the rule needs. If the caller has no entry, it reads from the
    // newest key. The list is null if the caller's key is not in the queue.
    private async ValueTask<(List<KeyValue>? Older, long Revision)> ReadPredecessorsAsync(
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

    private async ValueTask<bool> SignalSuccessorAsync(WaitQueueEntry entry, CancellationToken cancellationToken)
    {
        PutOptions keepValueOptions = new() { Lease = entry.Lease.Id, KeepsValue = true };
        Transaction signalTransaction = Transaction.When(entry.CreateRevisionGuard, entry.KeyHasLeaseCondition).Then(
            Operation.Put(entry.Key, default, keepValueOptions));
        return await store.TryCommitAsync(signalTransaction, cancellationToken).InPlace() is null or { Succeeded: true };
    }

    private readonly record struct AcquisitionRequest(
        AcquisitionRule Rule, ReadOnlyMemory<byte> Value, WaitDeadline WaitDeadline, WaiterConcurrencyLimiter.AdmissionTicket Ticket);
}
