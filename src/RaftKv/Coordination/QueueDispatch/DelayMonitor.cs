using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Makes delayed items ready when a majority of the consumers' clocks have reached their due times.</summary>
/// <remarks>
/// A consumer publishes its clock only when that clock passes a due time, so an idle queue writes nothing. It reads the other clocks afterward, so
/// the consumer that completes the majority sees that majority.
/// </remarks>
internal sealed class DelayMonitor(QueueContext context, QueueKeys keys, QueueView view, ConsumerKey own)
{
    // A wall clock can jump while a timer runs, so it is read this often. Items that become due within one interval share their requests.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(400);

    // Only the first consumers are compared, so the cost does not grow with their number.
    private static readonly RangeOptions FirstConsumers = new() { Limit = 9 };

    private long? _checkedAt;

    /// <summary>The time until the next call of <see cref="EndDueAsync"/>, or null if no item is delayed.</summary>
    public TimeSpan? NextCheck => view.Index.Delayed.Min?.CheckAt - context.Now is not { } left ? null
        : left > TimeSpan.Zero && left < Interval ? left
        : Interval;

    /// <returns>Whether the index has changed.</returns>
    public async ValueTask<bool> EndDueAsync(TimeSpan timeToLive, int batchMax, bool isUrgent)
    {
        if (!(view.Index.Delayed.Min?.CheckAt <= context.Now) || (!isUrgent && _checkedAt is { } at && context.Time.GetElapsedTime(at) < Interval))
            return false;
        DateTimeOffset now = context.Now;
        DelayedItem[] due = [.. view.Index.Delayed.TakeWhile(item => item.CheckAt <= now).Take(batchMax)];
        if (!own.Exists || due.Any(item => item.Due > own.WrittenAt))
            await own.WriteAsync(timeToLive, view.Revision).InPlace();
        RangeResult consumers = await context.Store.RangeAsync(keys.Consumers, FirstConsumers).InPlace();
        DateTimeOffset[] clocks = [.. consumers.Items.Select(static pair => ClaimRecord.ReadTime(pair.ValueText)).OfType<DateTimeOffset>()];
        DateTimeOffset reached = clocks.Length == 0 ? now : MajorityClock.Reached(clocks);
        DelayedItem[] passed = [.. due.Where(item => item.Due <= reached)];
        _checkedAt = passed.Length == batchMax ? null : context.Time.GetTimestamp();

        DelayedItem[][] confirmed =
            await Task.WhenAll(passed.GroupBy(static item => item.Lease).Select(same => ConfirmAsync([.. same], now))).InPlace();
        foreach (DelayedItem item in confirmed.SelectMany(static same => same))
            view.Index.Set(item);
        DelayedItem[] ended = [.. confirmed.SelectMany(static same => same).Where(item => item.CheckAt <= now)];
        if (ended.Length > 0)
            await context.Store.TryCommitAsync(Transaction.Always([.. ended.Select(End)])).InPlace();
        foreach (DelayedItem item in ended)
            view.Index.Set(new ReadyItem(item.Id, Attempts: null));
        return passed.Length > 0;
    }

    private Operation End(DelayedItem item) => Operation.Nested(
        Transaction.When(Compare.ModRevision(keys.Claims.Single(item.Id)).Equal(item.ClaimRevision)).Then(keys.EndDelay(item.Id)));

    // The due time of a duration comes from the producer's clock, which may be behind. So the age of the claim's lease must confirm the duration,
    // and otherwise the item's next check is postponed. A later item can have renewed the lease, by up to a 400th of the duration (SharedLeases).
    private async Task<DelayedItem[]> ConfirmAsync(DelayedItem[] items, DateTimeOffset now)
    {
        if (!items.Any(IsTimedByLease) || await context.Store.Leases.GetAsync(items[0].Lease).InPlace() is not { } lease)
            return items;
        TimeSpan age = lease.TimeToLive - lease.Remaining;
        return [.. items.Select(item => IsTimedByLease(item) && item.Duration - age is { } left && left > item.Duration / 400
            ? item with { CheckAt = now + left + Interval }
            : item)];
    }

    // A lease does not count the time that it has spent in a backup, and etcd restarts every lease when its leader changes.
    private bool IsTimedByLease(DelayedItem item) => item.Duration is not null && view.Revision - item.ClaimRevision < StoreRecovery.RevisionBump
        && StoreEnvironment.Innermost(context.Store) is not IRemoteStore { IsPlainEtcd: true };
}
