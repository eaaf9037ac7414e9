using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Claims one item for each of several consumers in one transaction. Only the dispatcher's loop uses it.</summary>
/// <remarks>
/// Other processes compete for the same items. So each of n consumers has alternatives: if item i is taken, the transaction tries i + n, and so on.
/// The consumers thereby get the first items that are still ready, without another round trip.
/// </remarks>
internal sealed class QueueItemClaimer(
    QueueContext context, QueueKeyLayout keyLayout, QueueHeadView view, UnfinishedAttemptResolver resolver, QueueConsumerOptions options)
{
    private const int CandidatesPerConsumerMax = 8;

    // The leases for the next transaction. Those of consumers that get no item are kept for another try.
    private readonly List<HeldLease> _spareLeases = [];
    private readonly string _replicaName = options.ReplicaName ?? (StoreContext.Of(context.Store).MemberStatus is { } member
        ? $"member {member.NodeId.Value}"
        : $"{Environment.MachineName}/{Environment.ProcessId}");

    private bool _needsNewLeases;

    /// <summary>How many items each consumer should try. It follows the competition that the last transactions have met.</summary>
    public int CandidatesPerConsumer { get; private set; } = 1;

    /// <summary>Whether the last transaction has lost every item to other processes, although it had the most alternatives.</summary>
    public bool IsHighlyContended { get; private set; }

    /// <summary>Whether the store has rejected a claim with completions as too large. All later completions go alone.</summary>
    public bool ExceedsLimitsIfMerged { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    public async ValueTask ReserveLeasesAsync(int consumerCount, TimeSpan timeToLive)
    {
        if (_spareLeases.Exists(
            lease => lease.TimeToLive != timeToLive || !lease.IsSurelyUnexpired || lease.InternalLostToken.IsCancellationRequested))
            ReturnLeasesToPool();
        if (_spareLeases.Count < consumerCount)
            await Task.WhenAll(Enumerable.Range(0, consumerCount - _spareLeases.Count).Select(_ => AddLeaseAsync(timeToLive))).InPlace();
    }

    public void ReturnLeasesToPool()
    {
        foreach (HeldLease lease in _spareLeases)
        {
            if (lease.InternalLostToken.IsCancellationRequested)
                _ = context.LeasePool.DiscardAndRevokeAsync(lease, keys: []).AsTaskInPlace();
            else
                context.LeasePool.Return(lease);
        }
        _spareLeases.Clear();
    }

    /// <summary>Whether an item must not be delivered as it is, but passed to <see cref="SetAsideAsync"/>.</summary>
    public bool MustSetAside(ReadyQueueItem item, int? attemptsMax) => IsCrashSuspected(item) || item.Attempts?.Count >= attemptsMax;

    /// <summary>Delays an item whose attempt may have crashed a process, or makes an item that has no attempt left a dead letter.</summary>
    /// <remarks>The last attempt is followed by a delay too, in which a consumer that has only lost contact can take the attempt back.</remarks>
    public async Task SetAsideAsync(ReadyQueueItem item, int? attemptsMax, bool continuesGroups)
    {
        DeliveryAttemptRecord record = new(item.Attempts!.Value.Count, item.Attempts.Value.Reason ?? DeliveryAttemptRecord.UnfinishedAttemptReason);
        bool isExhausted = record.Count >= attemptsMax;
        TimeSpan? delay = IsCrashSuspected(item) ? options.DelayAfterCrash!(isExhausted ? 1 : record.Count) : null;
        Operation[] writes = delay is null
            ? keyLayout.OperationsToDeadLetterItem(item.Id, record, context.Now)
            : [keyLayout.OperationToStoreAttempts(item.Id, record), keyLayout.OperationToDelayItem(item.Id, context.Now, delay.Value, item.Ticket)];
        // A single crash says little about an item, so its group is not reported as blocked.
        if (isExhausted || record.Count > 1)
            writes = [.. writes, .. keyLayout.Groups.OperationsAfterFailure(item, record, isDead: delay is null, continuesGroups)];
        if (await context.Store.TryCommitAsync(new Transaction(ItemStillReadyConditions(item), writes, [])).InPlace() is { Succeeded: false })
            return;
        if (delay is null)
            options.Observer?.OnDeadLettered(item.Id, record);
        else if (!isExhausted)
            options.Observer?.OnDelayedAfterCrash(item.Id, record.Count, delay.Value);
    }

    /// <param name="items">The items to try, at least one for each consumer.</param>
    /// <param name="consumerCount">The number of consumers. Their leases must have been reserved.</param>
    /// <param name="presenceKeyToDelete">A key that is deleted if the last consumer gets an item.</param>
    /// <param name="completions">The completions that travel with the claim. Their items must not be among those to try.</param>
    /// <returns>The claims in queue order. Null if the queue is paused, or if a completion that gates the claim has failed.</returns>
    public async ValueTask<List<ClaimedItem>?> ClaimAsync(
        List<ReadyQueueItem> items, int consumerCount, ConsumerPresenceKey? presenceKeyToDelete, OfferedCompletion[] completions)
    {
        Transaction claimTransaction = BuildClaimTransaction(items, consumerCount, presenceKeyToDelete);
        (int Index, long Revision)[] outcomes;
        bool isApplied = false;
        try
        {
            // The transaction cannot be canceled, because that could count an attempt that nobody makes.
            TransactionResult? result = completions.Length == 0
                ? await context.Store.TryCommitAsync(claimTransaction).InPlace()
                : await MergedClaimTransaction.TryCommitAsync(context.Store, claimTransaction, completions).InPlace();
            if (result is { Succeeded: false })
                return null;
            isApplied = true;
            outcomes = result is null ? await RecoverClaimOutcomesAsync(items, consumerCount).InPlace() : ClaimOutcomesOf(result, consumerCount);
        }
        catch (InvalidRequestException error) when (completions.Length > 0 && OperationBatcher.IsTooLarge(error))
        {
            // The claim alone may fit, so the batches keep their size.
            ExceedsLimitsIfMerged = true;
            return [];
        }
        catch (Exception error) when (error is not (InvalidRequestException or RaftKvException { Error: RaftKvError.NoSpace }))
        {
            // Revoking the leases releases the items, even if the transaction is applied later. Its attempts must then be taken back.
            long[] leaseIds = [.. _spareLeases.Select(static lease => lease.Id)];
            KeyRange[] claimKeys = [.. items.Select(item => keyLayout.Claims.SingleKeyRange(item.Id))];
            Task revokeTask = Task.WhenAll(_spareLeases.Select(lease => context.LeasePool.DiscardAndRevokeAsync(lease, claimKeys).AsTaskInPlace()));
            _spareLeases.Clear();
            await revokeTask.InPlace();
            if (isApplied || error is not RaftKvException { Outcome: WriteOutcome.NotApplied })
            {
                _ = resolver.ResolveAsync(leaseIds, [.. items.Select(static item => (item, item.Attempts!.Value))]);
                presenceKeyToDelete?.ReleaseLease(mayHaveKey: true);
            }
            _needsNewLeases = true;
            if (error is RaftKvException { Error: RaftKvError.LeaseNotFound })
                return [];
            throw;
        }
        if (presenceKeyToDelete is not null && outcomes[^1].Index < items.Count)
            presenceKeyToDelete.ReleaseLease(mayHaveKey: false);
        return CollectClaims(items, outcomes);
    }

    private Transaction BuildClaimTransaction(List<ReadyQueueItem> items, int consumerCount, ConsumerPresenceKey? presenceKeyToDelete)
    {
        DateTimeOffset now = context.Now;
        byte[] encodedClaim = new QueueItemClaimRecord(
            QueueItemState.Running, now, now + (options.AttemptTimeout ?? QueueConsumerOptions.AttemptOverdueThreshold), _replicaName).Encode();
        Operation[] claimChains = new Operation[consumerCount];
        for (int i = 0; i < consumerCount; i++)
        {
            claimChains[i] = BuildClaimChain(
                i, new PutOptions { Lease = _spareLeases[i].Id },
                i == consumerCount - 1 && presenceKeyToDelete is not null ? [presenceKeyToDelete.DeleteOperation] : []);
        }
        return new([Compare.Version(keyLayout.PausedKey).Equal(0)], claimChains, []);

        // The attempt is counted together with the claim, so it counts even if the consumer crashes.
        Operation BuildClaimChain(int itemIndex, PutOptions putOptions, Operation[] extraOperations)
        {
            (string id, DeliveryAttemptRecord previousAttempts) = (items[itemIndex].Id, items[itemIndex].Attempts!.Value);
            Operation[] claimWrites =
            [
                Operation.Put(keyLayout.Claims.Key(id), encodedClaim, putOptions),
                Operation.Put(keyLayout.Attempts.Key(id), previousAttempts.ForNextAttempt().Encode()), .. extraOperations,
            ];
            Compare[] conditions = ItemStillReadyConditions(items[itemIndex]);
            if (items[itemIndex].Ticket is not null)
            {
                KeyRange runningKey = keyLayout.Groups.RunningKeyOf(id);
                conditions = [.. conditions, Compare.Version(runningKey).Equal(0)];
                claimWrites = [.. claimWrites, Operation.Put(runningKey.Start, default, putOptions)];
            }
            return Operation.Nested(
                new(
                    conditions, claimWrites,
                    itemIndex + consumerCount < items.Count ? [BuildClaimChain(itemIndex + consumerCount, putOptions, extraOperations)] : []));
        }
    }

    private bool IsCrashSuspected(ReadyQueueItem item) => options.DelayAfterCrash is not null && item.Attempts is { IsUnfinished: true };

    // For each consumer, the index of its item. The index is past the last item if the consumer has got none.
    private static (int Index, long Revision)[] ClaimOutcomesOf(TransactionResult result, int consumerCount) =>
        [.. result.Results.Select((chain, itemIndex) =>
        {
            for (OperationResult? attemptResult = chain; attemptResult is TransactionResult { Succeeded: false } lostClaim;
                attemptResult = lostClaim.Results.SingleOrDefault())
                itemIndex += consumerCount;
            return (itemIndex, result.Revision);
        })];

    // After a lost response, the leases show which claims belong to this process.
    private async ValueTask<(int Index, long Revision)[]> RecoverClaimOutcomesAsync(List<ReadyQueueItem> items, int consumerCount)
    {
        KeyValue?[] claims =
            await Task.WhenAll(items.Select(item => context.Store.GetAsync(keyLayout.Claims.Key(item.Id)).AsTaskInPlace())).InPlace();
        view.Reset();
        return [.. _spareLeases.Take(consumerCount).Select(lease => Array.FindIndex(claims, claim => claim?.Lease == lease.Id))
            .Select(itemIndex => itemIndex < 0 ? (items.Count, 0) : (itemIndex, claims[itemIndex]!.CreateRevision))];
    }

    private List<ClaimedItem> CollectClaims(List<ReadyQueueItem> items, (int Index, long Revision)[] outcomes)
    {
        (int consumerCount, int candidatesNeeded) = (outcomes.Length, 1);
        List<ClaimedItem> claimedItems = new(consumerCount);
        for (int i = consumerCount - 1; i >= 0; i--)
        {
            (int itemIndex, long revision) = outcomes[i];
            for (int lostIndex = i; lostIndex < Math.Min(itemIndex, items.Count); lostIndex += consumerCount)
                DropCandidate(items[lostIndex]);
            candidatesNeeded = Math.Max(
                candidatesNeeded, itemIndex < items.Count ? (itemIndex / consumerCount) + 1 : 2 * (itemIndex / consumerCount));
            if (itemIndex >= items.Count)
                continue;
            view.ItemIndex.Remove(items[itemIndex].Id);
            claimedItems.Add(
                new(
                    items[itemIndex],
                    new WaitQueueEntry(context.LeasePool, _spareLeases[i], keyLayout.Claims.Key(items[itemIndex].Id), revision)));
            _spareLeases.RemoveAt(i);
        }
        (IsHighlyContended, _needsNewLeases) = (claimedItems.Count == 0 && CandidatesPerConsumer == CandidatesPerConsumerMax, false);
        CandidatesPerConsumer = Math.Min(CandidatesPerConsumerMax, Math.Max(candidatesNeeded, CandidatesPerConsumer - 1));
        claimedItems.Sort(static (left, right) => ReadyQueueItem.RankComparer.Compare(left.Item, right.Item));
        return claimedItems;
    }

    // The watch does not cover attempt records. So an item that has one is read again, in case only that record has changed.
    private void DropCandidate(ReadyQueueItem item)
    {
        view.ItemIndex.Remove(item.Id);
        if (item.AttemptRecordRevision != 0)
            view.ItemIndex.AddOrReplace(new ReadyQueueItem(item.Id, Attempts: null));
        else if (item.Ticket is not null)
            view.ItemIndex.HoldBack(item.Id);
    }

    private Compare[] ItemStillReadyConditions(ReadyQueueItem item) =>
    [
        Compare.Version(keyLayout.Claims.SingleKeyRange(item.Id)).Equal(0),
        item.Ticket is { } ticket
            ? Compare.ModRevision(keyLayout.Items.SingleKeyRange(item.Id)).Equal(ticket.ModRevision)
            : Compare.Version(keyLayout.Items.SingleKeyRange(item.Id)).NotEqual(0),
        Compare.ModRevision(keyLayout.Attempts.SingleKeyRange(item.Id)).Equal(item.AttemptRecordRevision),
    ];

    private async Task AddLeaseAsync(TimeSpan timeToLive)
    {
        HeldLease lease = await context.LeasePool.ReuseOrGrantAsync(timeToLive, _needsNewLeases, CancellationToken.None).InPlace();
        lock (_spareLeases)
            _spareLeases.Add(lease);
    }
}
