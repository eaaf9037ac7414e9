using RaftKv.Leases;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>
/// The leases of all holds on one store. Each lease has one user at a time. One timer renews all of them, and notifies holders that have lost
/// theirs. Returned leases are reused, so acquiring and releasing a lock cost one write each.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="timeProvider">The clock for periodic checks and timeouts.</param>
/// <param name="customLeaseClock">
/// The clock by which the store expires leases, if it is a different one. It may stand still, and then skip any amount of time.
/// </param>
internal sealed class LeasePool(IKeyValueStore store, TimeProvider timeProvider, TimeProvider? customLeaseClock = null)
{
    private const int IdleLeasesMax = 64;

    private static readonly TimeSpan CheckIntervalMax = TimeSpan.FromMilliseconds(250);

    // How long a caller waits for a revocation. If that fails, the other waiters proceed when the lease expires.
    private static readonly TimeSpan RevokeTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly HashSet<HeldLease> _heldLeases = [];

    // Idle leases are not renewed, so they expire unless they are reused soon.
    private readonly List<(long Id, TimeSpan TimeToLive, long SentAt)> _idleLeases = [];
    private readonly TimeProvider _leaseClock = customLeaseClock ?? timeProvider;
    private ITimer[]? _timers;

    // The interval that the timers were set to, or null while they are stopped.
    private TimeSpan? _checkInterval;

    public IKeyValueStore Store => store;

    public TimeProvider TimeProvider => timeProvider;

    /// <summary>Reuses an idle lease, or grants a new one.</summary>
    /// <param name="timeToLive">How long the lease lasts without a keep-alive.</param>
    /// <param name="forceNew">Whether to skip the idle leases, because they may have expired unnoticed.</param>
    /// <param name="cancellationToken">Cancels the wait. If the lease is still granted, it expires unused.</param>
    public async ValueTask<HeldLease> ReuseOrGrantAsync(TimeSpan timeToLive, bool forceNew, CancellationToken cancellationToken)
    {
        if (!forceNew && TryTakeIdleLease(timeToLive) is { } idleLease)
            return TrackForRenewal(new HeldLease(store, idleLease.Id, timeToLive, idleLease.SentAt, _leaseClock));
        long sentAt = _leaseClock.GetTimestamp();
        LeaseGrant grant = await store.Leases.GrantAsync(timeToLive, cancellationToken: cancellationToken).InPlace();
        return TrackForRenewal(new HeldLease(store, grant.Id, timeToLive, sentAt, _leaseClock));
    }

    /// <summary>The IDs of the leases that this process holds, up to a maximum count.</summary>
    public long[] ListHeldLeaseIds(int countMax)
    {
        lock (_lock)
            return [.. _heldLeases.Take(countMax).Select(static lease => lease.Id)];
    }

    /// <summary>Describes those of the given leases that this pool renews.</summary>
    public LeaseUse[] DescribeHeldLeases(HashSet<long> leaseIds)
    {
        lock (_lock)
            return [.. _heldLeases.Where(lease => leaseIds.Contains(lease.Id)).Select(static lease => lease.DescribeUse())];
    }

    /// <summary>Stops renewing a lease, and notifies its holder.</summary>
    public void StopRenewingAndNotify(HeldLease lease, HoldEndReason reason)
    {
        lock (_lock)
            _heldLeases.Remove(lease);
        lease.LeaveSharedLease();
        lease.End(reason);
    }

    /// <summary>Returns a lease to the pool. It must have no attached keys, and no writes in flight.</summary>
    public void Return(HeldLease lease)
    {
        if (lease.IsShare)
        {
            lease.LeaveSharedLease();
            return;
        }
        lock (_lock)
        {
            _heldLeases.Remove(lease);
            if (_idleLeases.Count < IdleLeasesMax)
            {
                _idleLeases.Add((lease.Id, lease.TimeToLive, lease.RenewalSentAt));
                return;
            }
        }
        _ = RevokeSurplusAsync(lease);
    }

    /// <summary>
    /// Revokes a lease and so deletes its keys. A pending write that uses the lease is rejected if it arrives later, so it leaves no key behind. If
    /// the revocation fails, the lease expires, because it is no longer renewed.
    /// </summary>
    /// <param name="lease">The lease. A share only ends, and the user of the shared lease must delete its key.</param>
    /// <param name="keys">Ranges that contain every key which the lease has, or may still get from a pending write.</param>
    public async ValueTask DiscardAndRevokeAsync(HeldLease lease, IReadOnlyList<KeyRange> keys)
    {
        StopRenewingAndNotify(lease, HoldEndReason.Released);
        if (lease.IsShare)
            return;
        lease.TrySwitchToHolderContext();
        try
        {
            await RevokeIgnoringFailureAsync(lease.Id, keys).OrTimedOut(RevokeTimeout, timeProvider).InPlace();
        }
        catch (TimeoutException)
        {
            // The revocation continues in the background.
        }
    }

    /// <summary>Revokes a lease that is no longer renewed. A decorator may rename keys, so behind one the revocation counts as all keys.</summary>
    public ValueTask RevokeAsync(long id, IReadOnlyList<KeyRange> keys) =>
        StoreContext.Of(store).Shortcuts is { } shortcuts ? shortcuts.RevokeWithKnownKeysAsync(id, keys) : store.Leases.RevokeAsync(id);

    // The lease has no keys, so nobody needs to wait for its end.
    private async Task RevokeSurplusAsync(HeldLease lease)
    {
        lease.TrySwitchToHolderContext();
        TraceSuppressor.Suppress();
        await RevokeIgnoringFailureAsync(lease.Id, keys: []).InPlace();
    }

    private async Task RevokeIgnoringFailureAsync(long id, IReadOnlyList<KeyRange> keys)
    {
        try
        {
            await RevokeAsync(id, keys).InPlace();
        }
        catch (Exception)
        {
            // Whatever the store or a decorator threw, the lease is already gone, or will expire.
        }
    }

    private (long Id, long SentAt)? TryTakeIdleLease(TimeSpan timeToLive)
    {
        long now = _leaseClock.GetTimestamp();
        lock (_lock)
        {
            _idleLeases.RemoveAll(lease => _leaseClock.GetElapsedTime(lease.SentAt, now) >= lease.TimeToLive / 2);
            int index = _idleLeases.FindLastIndex(lease => lease.TimeToLive == timeToLive);
            if (index < 0)
                return null;
            (long id, _, long sentAt) = _idleLeases[index];
            _idleLeases.RemoveAt(index);
            return (id, sentAt);
        }
    }

    private HeldLease TrackForRenewal(HeldLease lease)
    {
        lock (_lock)
        {
            _heldLeases.Add(lease);
            // Restart the timers only to shorten the interval. Restarting them for every lease would postpone all renewals until a burst ends.
            if (_checkInterval is null || CheckIntervalFor(lease) < _checkInterval)
                SetTimers(CheckIntervalFor(lease));
        }
        return lease;
    }

    private static TimeSpan CheckIntervalFor(HeldLease lease) => lease.TimeToLive / 40 < CheckIntervalMax ? lease.TimeToLive / 40 : CheckIntervalMax;

    private void SetTimers(TimeSpan interval)
    {
        _timers ??= customLeaseClock is null ? [CreateTimer(timeProvider)] : [CreateTimer(timeProvider), CreateTimer(customLeaseClock)];
        _checkInterval = interval;
        foreach (ITimer timer in _timers)
            timer.Change(interval, Timeout.InfiniteTimeSpan);

        // The timer of an application's clock may keep the first holder's context.
        ITimer CreateTimer(TimeProvider clock)
        {
            using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
            return TimerThreadTimeProvider.ForHolds.ReplaceIfRealTime(clock)
                .CreateTimer(static pool => ((LeasePool)pool!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
    }

    // A timer of the thread pool also serves all leases, so no decorator may block it.
    private void OnTimer() => InlineCompletionRunner.RunAsLibraryThread(store, this, static pool => pool.CheckLeases());

    private void CheckLeases()
    {
        List<HeldLease> lostLeases = [];
        List<HeldLease> leasesToRenew = [];
        List<HeldLease> leasesToMonitor = [];
        long now = _leaseClock.GetTimestamp();
        lock (_lock)
        {
            foreach (HeldLease lease in _heldLeases)
            {
                if (!lease.IsSurelyUnexpired)
                    lostLeases.Add(lease);
                else if (lease.IsRenewalDue)
                    leasesToRenew.Add(lease);
                if (lease.Hold is { } hold && KeyLossMonitor.IsWatchDue(hold, timeProvider))
                    leasesToMonitor.Add(lease);
            }
            foreach (HeldLease lease in leasesToRenew)
                lease.BeginRenewal(now);
            foreach (HeldLease lease in leasesToMonitor)
                lease.Hold!.IsKeyWatched = true;
            _heldLeases.ExceptWith(lostLeases);
            _checkInterval = null;
            if (_heldLeases.Count > 0)
                SetTimers(_heldLeases.Min(CheckIntervalFor));
            // The pending timer of a lease clock that stands still would keep this pool and its decorator alive.
            else if (_timers is [_, var leaseClockTimer])
                leaseClockTimer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
        if (lostLeases.Count + leasesToRenew.Count + leasesToMonitor.Count == 0)
            return;
        foreach (HeldLease lease in lostLeases)
            lease.NotifyHolder(HoldEndReason.NotRenewed);
        if (TimerThreadTimeProvider.ForHolds.IsCurrentThread)
            ThreadScheduler.Instance.RunApplicationCode(ApplicationCodeKind.Renewal, StartDueWork);
        else
            StartDueWork();

        // This sends requests, fails waiting calls and writes to the log, so it must not delay the next check of any store's leases.
        void StartDueWork()
        {
            foreach (HeldLease lease in lostLeases)
                lease.End(HoldEndReason.NotRenewed);
            foreach (HeldLease lease in leasesToRenew)
                lease.RunInHolderContext(() => _ = KeepAliveAsync(lease, dueAt: now));
            foreach (HeldLease lease in leasesToMonitor)
                lease.RunInHolderContext(() => _ = KeyLossMonitor.WatchAsync(lease.Hold!, timeProvider));
        }
    }

    private async Task KeepAliveAsync(HeldLease lease, long dueAt)
    {
        TraceSuppressor.Suppress();
        long sentAt = _leaseClock.GetTimestamp();
        HoldEndReason? loss = null;
        WaitQueueEntry? renewedHold = null;
        try
        {
            WaitQueueEntry[] holds = lease.ListHolds();
            LostKeySearch search = new(store.Leases, lease.Id);
            bool hasAllKeys = await search.KeepAliveAsync(holds).InPlace();
            // A shared lease continues for the other holds, which must not wait for the search on a slow link.
            if (hasAllKeys || lease.Hold is null)
            {
                lock (_lock)
                {
                    lease.RecordRenewal(sentAt);
                    renewedHold = lease.Hold;
                }
            }
            if (!hasAllKeys)
                await search.MarkLossesAsync(holds).InPlace();
        }
        catch (Exception failure)
        {
            // Other failures are retried until the lease runs out.
            if (TransientFailureClassifier.IsLeaseLost(failure))
                loss = TransientFailureClassifier.IsStoreClosed(failure) ? HoldEndReason.StoreClosed : HoldEndReason.LeaseGone;
        }
        lock (_lock)
        {
            lease.EndRenewal(dueAt);
            loss = loss is not null && _heldLeases.Remove(lease) ? loss : null;
        }
        if (loss is not null)
            lease.End(loss);
        else if (renewedHold is { AcquiredAt: not null })
            await KeyLossMonitor.CheckOwnershipAsync(renewedHold).InPlace();
    }
}
