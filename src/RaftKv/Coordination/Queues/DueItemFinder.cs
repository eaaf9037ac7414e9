using System.Runtime.CompilerServices;
using LastScans = System.Collections.Concurrent.ConcurrentDictionary<string, (long Revision, System.DateTimeOffset NextDueAt)>;

namespace RaftKv.Coordination;

/// <summary>Finds the delayed items that are due, for the status of a queue that has no consumer to end their delays.</summary>
internal sealed class DueItemFinder
{
    private const int PageSize = 1000;

    // For a queue with more than a page of claims: no claim up to the revision is due before the time. Until then, only newer claims are read.
    private readonly ConditionalWeakTable<object, LastScans> _lastScansBySharingScope = [];

    /// <returns>How many items are due, and the ID of the first.</returns>
    public async ValueTask<(long Count, string? FirstId)> FindAsync(
        QueueContext context, QueueKeyLayout keyLayout, CancellationToken cancellationToken)
    {
        DateTimeOffset now = context.Now;
        LastScans lastScanByQueue = _lastScansBySharingScope.GetOrCreateValue(StoreContext.Of(context.Store).SharingScope);
        bool isIncremental = lastScanByQueue.TryGetValue(keyLayout.QueueName, out (long Revision, DateTimeOffset NextDueAt) last)
            && now < last.NextDueAt;
        RangeOptions pageOptions = new() { Limit = PageSize, ModRevisionMin = isIncremental ? last.Revision + 1 : 0 };
        (long count, string? firstId, DateTimeOffset nextDueAt) = (0, null, isIncremental ? last.NextDueAt : DateTimeOffset.MaxValue);
        Dictionary<long, TimeSpan> leaseAges = [];
        RangeResult? firstPage = null;
        for (KeyRange? remainingRange = keyLayout.Claims.AllKeys; remainingRange is not null;)
        {
            RangeResult page = await context.Store.RangeAsync(remainingRange, pageOptions, cancellationToken).InPlace();
            firstPage ??= page;
            foreach (KeyValue claim in page.Items)
            {
                if (keyLayout.Claims.FindId(claim.Key.Span) is not { } id || DelayedItem.FromClaim(id, claim) is not { } item)
                    continue;
                nextDueAt = item.DueAt < nextDueAt ? item.DueAt : nextDueAt;
                if (item.DueAt <= now && (item.DelayDuration is null || item.TimeLeftAtLeaseAge(await GetLeaseAgeAsync(item).InPlace()) is null))
                    (count, firstId) = (count + 1, firstId ?? id);
            }
            remainingRange = page.More ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        }
        if (isIncremental || firstPage!.More)
            lastScanByQueue[keyLayout.QueueName] = (firstPage!.Revision, nextDueAt);
        else
            lastScanByQueue.TryRemove(keyLayout.QueueName, out _);
        return (count, firstId);

        async ValueTask<TimeSpan> GetLeaseAgeAsync(DelayedItem item) => leaseAges.TryGetValue(item.LeaseId, out TimeSpan age) ? age
            : leaseAges[item.LeaseId] = await context.Store.Leases.GetAsync(item.LeaseId, cancellationToken: cancellationToken).InPlace() is { } lease
                ? lease.TimeToLive - lease.Remaining
                : TimeSpan.MaxValue;
    }
}
