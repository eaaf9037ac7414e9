using RaftKv.Leases;

namespace RaftKv.Coordination;

/// <summary>
/// The leases of all holds on one store. Each belongs to one holder at a time; one timer keeps all of them alive and tells holders that lost
/// theirs. A lease that was given back serves the next hold, so that taking and releasing a lock costs one write each.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="time">The clock for looks and waits.</param>
/// <param name="given">The clock by which the store ends leases, if that is another: it may stand still, and then skip any time.</param>
internal sealed class LeasePool(IKeyValueStore store, TimeProvider time, TimeProvider? given = null)
{
    private const int IdleMax = 64;

    private static readonly TimeSpan LookMax = TimeSpan.FromMilliseconds(250);

    // How long who gives up waits until the others know of it. They learn of it at the latest when the lease ends.
    private static readonly TimeSpan GivingUpMax = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly HashSet<HeldLease> _held = [];

    // Not kept alive: they end by themselves unless they are used again soon.
    private readonly List<(long Id, TimeSpan TimeToLive, long SentAt)> _idle = [];
    private readonly TimeProvider _leaseTime = given ?? time;
    private ITimer[]? _timers;

    // The interval that the timers were set to, or null while they are stopped.
    private TimeSpan? _interval;

    /// <summary>Takes a lease that was given back, or has one granted.</summary>
    /// <param name="timeToLive">How long its holder may be silent.</param>
    /// <param name="isNew">Whether one that was given back will not do, for it may have ended unnoticed.</param>
    /// <param name="cancellationToken">Ends the wait; a lease that is granted all the same ends by itself.</param>
    public async ValueTask<HeldLease> TakeAsync(TimeSpan timeToLive, bool isNew, CancellationToken cancellationToken)
    {
        if (!isNew && TakeIdle(timeToLive) is { } idle)
            return Hold(new HeldLease(store, idle.Id, timeToLive, idle.SentAt, _leaseTime));
        long sentAt = _leaseTime.GetTimestamp();
        LeaseGrant grant = await store.Leases.GrantAsync(timeToLive, cancellationToken: cancellationToken).InPlace();
        return Hold(new HeldLease(store, grant.Id, timeToLive, sentAt, _leaseTime));
    }

    /// <summary>The first of the leases that are in the hands of somebody in this process.</summary>
    public long[] ListHeld(int countMax)
    {
        lock (_lock)
            return [.. _held.Take(countMax).Select(static lease => lease.Id)];
    }

    /// <summary>Looks after the key that is held by a lease from now on.</summary>
    public void Monitor(HeldLease lease, ReadOnlyMemory<byte> key, Func<KeyValue, bool> isIntact, Action lose)
    {
        lock (_lock)
            lease.Monitor = new KeyMonitor(store, time, key, isIntact, lose, lease.Ended);
    }

    /// <summary>Keeps a lease alive no more, and tells its holder.</summary>
    public void Abandon(HeldLease lease)
    {
        lock (_lock)
            _held.Remove(lease);
        lease.Tell();
    }

    /// <summary>Gives a lease back on which no key hangs, and to which no write is under way.</summary>
    public async ValueTask GiveBackAsync(HeldLease lease)
    {
        lock (_lock)
        {
            _held.Remove(lease);
            if (_idle.Count < IdleMax)
            {
                _idle.Add((lease.Id, lease.TimeToLive, lease.SentAt));
                return;
            }
        }
        await GiveUpAsync(lease).InPlace();
    }

    /// <summary>
    /// Ends a lease with whatever hangs on it, also if the fate of a write is unknown: one that comes later is refused. Where that cannot be
    /// confirmed, the lease ends because nobody keeps it alive.
    /// </summary>
    public async ValueTask GiveUpAsync(HeldLease lease)
    {
        Abandon(lease);
        try
        {
            await RevokeAsync(lease.Id).WaitAsync(GivingUpMax, time).InPlace();
        }
        catch (TimeoutException)
        {
            // It goes on, and needs nobody who waits.
        }
    }

    private async Task RevokeAsync(long id)
    {
        try
        {
            await store.Leases.RevokeAsync(id).InPlace();
        }
        catch (Exception failed) when (failed is RaftKvException or ObjectDisposedException)
        {
            // It has ended before, or does so in its time.
        }
    }

    private (long Id, long SentAt)? TakeIdle(TimeSpan timeToLive)
    {
        lock (_lock)
        {
            _idle.RemoveAll(lease => _leaseTime.GetElapsedTime(lease.SentAt) >= lease.TimeToLive / 2);
            int place = _idle.FindLastIndex(lease => lease.TimeToLive == timeToLive);
            if (place < 0)
                return null;
            (long id, _, long sentAt) = _idle[place];
            _idle.RemoveAt(place);
            return (id, sentAt);
        }
    }

    private HeldLease Hold(HeldLease lease)
    {
        lock (_lock)
        {
            _held.Add(lease);
            // Restarting the timers for every lease would postpone all renewals for as long as a burst lasts.
            if (_interval is null || IntervalFor(lease) < _interval)
                SetTimers(IntervalFor(lease));
        }
        return lease;
    }

    private static TimeSpan IntervalFor(HeldLease lease) => lease.TimeToLive / 40 < LookMax ? lease.TimeToLive / 40 : LookMax;

    private void SetTimers(TimeSpan interval)
    {
        _timers ??= given is null ? [TimerOf(time)] : [TimerOf(time), TimerOf(given)];
        _interval = interval;
        foreach (ITimer timer in _timers)
            timer.Change(interval, Timeout.InfiniteTimeSpan);

        ITimer TimerOf(TimeProvider clock) =>
            clock.CreateTimer(static pool => ((LeasePool)pool!).Look(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    private void Look()
    {
        List<HeldLease> lost = [];
        List<HeldLease> due = [];
        List<KeyMonitor> monitors = [];
        lock (_lock)
        {
            foreach (HeldLease lease in _held)
            {
                if (!lease.Lives)
                    lost.Add(lease);
                else if (lease.IsDue)
                    due.Add(lease);
                if (lease.Monitor is { IsDue: true } monitor)
                    monitors.Add(monitor);
            }
            foreach (HeldLease lease in due)
                lease.IsRenewing = true;
            _held.ExceptWith(lost);
            _interval = null;
            if (_held.Count > 0)
                SetTimers(_held.Min(IntervalFor));
        }
        foreach (HeldLease lease in lost)
            lease.Tell();
        foreach (HeldLease lease in due)
            _ = KeepAliveAsync(lease);
        foreach (KeyMonitor monitor in monitors)
            monitor.Watch();
    }

    private async Task KeepAliveAsync(HeldLease lease)
    {
        long sentAt = _leaseTime.GetTimestamp();
        bool hasEnded = false;
        KeyMonitor? monitor = null;
        try
        {
            await store.Leases.KeepAliveAsync(lease.Id).InPlace();
            lock (_lock)
            {
                lease.Renew(sentAt);
                monitor = lease.Monitor;
            }
        }
        catch (Exception failed) when (failed is RaftKvException or ObjectDisposedException)
        {
            // Any other failure is tried again, until the time is up.
            hasEnded = HoldRules.IsEnd(failed);
        }
        lock (_lock)
        {
            lease.IsRenewing = false;
            hasEnded = hasEnded && _held.Remove(lease);
        }
        if (hasEnded)
            lease.Tell();
        else if (monitor is not null)
            await monitor.CheckAsync().InPlace();
    }
}
