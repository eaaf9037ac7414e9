using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Makes delayed items ready when a majority of the consumers' clocks have reached their due times.</summary>
internal sealed class DelayedItemReleaser(QueueContext context, QueueKeyLayout keyLayout, QueueHeadView view, ConsumerClocks clocks)
{
    // A wall clock can jump while a timer runs, so it is read this often. Items that become due within one interval share their requests.
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(400);

    private long? _checkedAt;

    /// <summary>The time until the next call of <see cref="ReleaseDueItemsAsync"/>, or null if no item is delayed.</summary>
    public TimeSpan? TimeUntilNextCheck => view.ItemIndex.DelayedItems.Min?.DueCheckTime - context.Now is not { } remainingTime ? null
        : remainingTime > TimeSpan.Zero && remainingTime < CheckInterval ? remainingTime
        : CheckInterval;

    private bool IsPlainEtcd => StoreContext.Of(context.Store).IsPlainEtcd;

    /// <returns>Whether the index has changed.</returns>
    public async ValueTask<bool> ReleaseDueItemsAsync(TimeSpan timeToLive, int batchSizeMax, bool ignoresCheckInterval)
    {
        // The other consumers need this process's clock even if nothing is due here.
        await clocks.MaintainAsync(timeToLive, view.SyncedRevision).InPlace();
        if (!(view.ItemIndex.DelayedItems.Min?.DueCheckTime <= context.Now)
            || (!ignoresCheckInterval && _checkedAt is { } lastCheckedAt && context.TimeProvider.GetElapsedTime(lastCheckedAt) < CheckInterval))
            return false;
        DateTimeOffset now = context.Now;
        DelayedItem[] dueItems = [.. view.ItemIndex.DelayedItems.TakeWhile(item => item.DueCheckTime <= now).Take(batchSizeMax)];
        if (dueItems.Length == 0)
            return false;
        DateTimeOffset? majorityTime = await clocks.ReadAsync(dueItems, timeToLive, view.SyncedRevision).InPlace();
        DelayedItem[] dueByMajority = [.. dueItems.Where(item => item.DueAt <= majorityTime)];
        _checkedAt = dueByMajority.Length == batchSizeMax ? null : context.TimeProvider.GetTimestamp();

        DelayedItem[][] checkedItemsByLease =
            await Task.WhenAll(
                dueByMajority.GroupBy(static item => item.LeaseId).Select(
                    leaseGroup => ConfirmOrPostponeByLeaseAgeAsync([.. leaseGroup], now))).InPlace();
        foreach (DelayedItem item in checkedItemsByLease.SelectMany(static leaseGroup => leaseGroup))
            view.ItemIndex.AddOrReplace(item);
        DelayedItem[] itemsToRelease = [.. checkedItemsByLease.SelectMany(static leaseGroup => leaseGroup).Where(item => item.DueCheckTime <= now)];
        if (itemsToRelease.Length > 0)
            await context.Store.TryCommitAsync(Transaction.Always([.. itemsToRelease.Select(EndDelayOperation)])).InPlace();
        foreach (DelayedItem item in itemsToRelease)
            view.ItemIndex.AddOrReplace(new ReadyQueueItem(item.Id, Attempts: null, ReturnRevision: view.SyncedRevision));
        return dueByMajority.Length > 0;
    }

    private Operation EndDelayOperation(DelayedItem item) => Operation.Nested(
        Transaction.When(Compare.ModRevision(keyLayout.Claims.SingleKeyRange(item.Id)).Equal(item.ClaimRevision))
            .Then(keyLayout.OperationsToEndDelay(item.Id)));

    // The due time of a duration comes from the producer's clock, which may be behind. So the age of the claim's lease must confirm the duration,
    // and otherwise the item's next check is postponed.
    private async Task<DelayedItem[]> ConfirmOrPostponeByLeaseAgeAsync(DelayedItem[] items, DateTimeOffset now)
    {
        if (!items.Any(IsTimedByLease) || await context.Store.Leases.GetAsync(items[0].LeaseId).InPlace() is not { } lease)
            return items;
        // etcd rounds the remaining time down to whole seconds.
        TimeSpan leaseAge = lease.TimeToLive - lease.Remaining - TimeSpan.FromSeconds(IsPlainEtcd ? 1 : 0);
        return [.. items.Select(
            item => IsTimedByLease(item) && item.TimeLeftAtLeaseAge(leaseAge) is { } remainingTime
                ? item with { DueCheckTime = now + remainingTime + CheckInterval }
                : item)];
    }

    // A lease does not count the time that it has spent in a backup, and etcd restarts every lease when its leader changes.
    private bool IsTimedByLease(DelayedItem item) => item.DelayDuration is not null
        && !StoreContext.Of(context.Store).LastKnownRestore.MayPredateRestore(item.ClaimRevision, view.SyncedRevision)
        && (item.CountsFromCommit || !IsPlainEtcd);
}
