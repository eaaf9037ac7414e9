using System.Collections.Concurrent;
using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Deletes other processes' keys from a queue's wait queue when the first consumer fails to take a ready item.</summary>
/// <remarks>
/// Without eviction, a crashed consumer would block the others until its lease expires. Evicting a live consumer is safe, even if it runs an earlier
/// release. Its claim is conditional on its key, so the claim fails and the consumer rejoins the wait queue.
/// </remarks>
internal sealed class TakerEviction(IKeyValueStore store, TimeProvider time, ItemSearch search)
{
    /// <summary>The time between two checks of one process, and the least time that the first consumer gets to take a ready item.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    // The most keys that one eviction deletes. A crashed process has up to AdmittedMax keys, interleaved with those of live processes. The limit
    // bounds how many live consumers must rejoin.
    private const int EvictedMax = 2 * Admission.AdmittedMax;
    private const int KeysPerTransaction = 8;

    private static readonly TimeSpan GraceMax = TimeSpan.FromSeconds(8);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Watchdog> _watchdogs = [];
    private readonly ConcurrentDictionary<string, Stall> _stalls = new();

    /// <summary>Checks the queue in the background until the matching <see cref="EndWait"/>. Local consumers share the checks.</summary>
    public void BeginWait(QueueKeys keys, WaitQueue takers)
    {
        lock (_lock)
        {
            if (!_watchdogs.TryGetValue(keys.Name, out Watchdog? watchdog))
            {
                CancellationTokenSource stop = new();
                // Most waits end before the timer fires, and so cost no request.
                ITimer start = time.CreateTimer(state => _ = RunAsync(keys, takers, stop.Token), null, Interval, Timeout.InfiniteTimeSpan);
                _watchdogs.Add(keys.Name, watchdog = new Watchdog(start, stop));
            }
            watchdog.Waiters++;
        }
    }

    public void EndWait(QueueKeys keys)
    {
        Watchdog watchdog;
        lock (_lock)
        {
            watchdog = _watchdogs[keys.Name];
            if (--watchdog.Waiters > 0)
                return;
            _watchdogs.Remove(keys.Name);
        }
        watchdog.Start.Dispose();
        InlineCompletion.Complete(store, watchdog.Stop.Cancel);
    }

    /// <summary>Called when this process has taken an item, which ends any stall.</summary>
    public void Reset(QueueKeys keys) => _stalls.TryRemove(keys.Name, out _);

    /// <summary>Checks the queue once, for a consumer that does not wait long enough for the background checks.</summary>
    /// <returns>Whether consumers were evicted.</returns>
    public async ValueTask<bool> TryEvictAsync(QueueKeys keys, WaitQueue takers, CancellationToken cancellationToken) =>
        (await CheckAsync(keys, takers, cancellationToken).InPlace()).HasEvicted;

    private async Task RunAsync(QueueKeys keys, WaitQueue takers, CancellationToken stop)
    {
        BackgroundTrace.Suppress();
        while (!stop.IsCancellationRequested)
        {
            try
            {
                if ((await CheckAsync(keys, takers, stop).InPlace()).HealthyAt is { } revision)
                    await ChangeWait.NextAsync(store, keys.ItemsToTakers, revision, onlyDeletes: false, stop).InPlace();
            }
            catch (Exception failed) when (failed is RaftKvException or ObjectDisposedException or OperationCanceledException)
            {
                // The consumers' own requests report an outage. The check is repeated for as long as they wait.
            }
            await Task.Delay(Interval, time, CancellationToken.None).InPlace();
        }
    }

    // If HealthyAt is set, the queue was not stalled at that revision, and cannot stall until it changes.
    private async ValueTask<(bool HasEvicted, long? HealthyAt)> CheckAsync(QueueKeys keys, WaitQueue takers, CancellationToken cancellationToken)
    {
        (KeyValue? first, long revision) = await takers.FirstAsync(cancellationToken).InPlace();
        if (first is null || takers.IsLocal(first))
            return (false, revision);
        if ((await search.FindAsync(keys, cancellationToken).InPlace()).Ready is not { } item)
        {
            Reset(keys);
            return (false, revision);
        }
        Stall? stall = _stalls.GetValueOrDefault(keys.Name);
        if (stall?.Item == item && stall.Taker == first.CreateRevision)
            return (time.GetElapsedTime(stall.Since) >= stall.Grace && await EvictAsync(takers, first, cancellationToken).InPlace(), null);
        // Each further consumer gets twice the time for the same item. Otherwise consumers on slow links could evict each other forever.
        TimeSpan grace = stall?.Item == item ? TimeSpan.FromTicks(Math.Min(2 * stall.Grace.Ticks, GraceMax.Ticks)) : Interval;
        _stalls[keys.Name] = new Stall(item, first.CreateRevision, time.GetTimestamp(), grace);
        return (false, null);
    }

    // Also evicts the consumers behind the first, because keys do not identify their process. Otherwise each key of a crashed process would cause
    // another stall.
    private async ValueTask<bool> EvictAsync(WaitQueue takers, KeyValue first, CancellationToken cancellationToken)
    {
        RangeOptions oldestFirst = new() { SortBy = SortBy.CreateRevision, KeysOnly = true };
        RangeResult found = await store.RangeAsync(takers.Keys, oldestFirst, cancellationToken).InPlace();
        List<KeyValue> waiting = await takers.ContendersAsync(found, cancellationToken).InPlace();
        if (waiting.FirstOrDefault()?.CreateRevision != first.CreateRevision)
            return false;
        bool hasEvicted = false;
        foreach (KeyValue[] group in waiting.Where(pair => !takers.IsLocal(pair)).Take(EvictedMax).Chunk(KeysPerTransaction))
        {
            Transaction evict = Transaction
                .When([.. group.Select(static pair => Compare.ModRevision(KeyRange.Single(pair.Key)).Equal(pair.ModRevision))])
                .Then([.. group.Select(static pair => Operation.Delete(KeyRange.Single(pair.Key)))]);
            // Only the first deletion is cancelable. It unblocks this process's consumers, and the end of their wait must not cancel the rest.
            if (await store.TryCommitAsync(evict, hasEvicted ? CancellationToken.None : cancellationToken).InPlace() is { Succeeded: false })
                break;
            hasEvicted = true;
        }
        return hasEvicted;
    }

    // A ready item, and the create revision of the first consumer's key.
    private sealed record Stall(string Item, long Taker, long Since, TimeSpan Grace);

    private sealed record Watchdog(ITimer Start, CancellationTokenSource Stop)
    {
        public int Waiters { get; set; }
    }
}
