using System.Collections.Concurrent;
using RaftKv.Leases;

namespace RaftKv.Hosting.Caching;

/// <summary>Grants and renews the leases of entries with a sliding expiration.</summary>
/// <remarks>
/// A lease is a little longer than its entry's period. For that margin after a renewal, it still lasts a whole period, so a use needs no renewal.
/// This relies only on what the store has told this process, and therefore holds for a lease of any length and origin.
/// </remarks>
internal sealed class SlidingLeases(IKeyValueStore store, TimeProvider time)
{
    // The margin is also how late an unused entry may expire.
    private const int MarginsPerPeriod = 100;

    // About 3 MB. Forgetting a lease costs one renewal.
    private const int RememberedMax = 1 << 16;

    // A test may give its fake clock to the store alone.
    private readonly TimeProvider _leaseClock = StoreContext.Of(store).CustomLeaseClock ?? time;
    private readonly ConcurrentDictionary<long, TimeSpan> _earliestEnds = [];
    private int _additions;

    private TimeSpan Now => _leaseClock.GetElapsedTime(0);

    public async ValueTask<long> GrantAsync(TimeSpan period, CancellationToken token)
    {
        TimeSpan start = Now;
        TimeSpan timeToLive = TimeSpan.FromTicks(Math.Min((period + (period / MarginsPerPeriod)).Ticks, ILeases.TimeToLiveMax.Ticks));
        LeaseGrant lease = await store.Leases.GrantAsync(timeToLive, cancellationToken: token).InPlace();
        Remember(lease.Id, start + lease.TimeToLive);
        return lease.Id;
    }

    /// <summary>Whether a lease is known to last for a period from now.</summary>
    public bool Lasts(long leaseId, TimeSpan period) => _earliestEnds.TryGetValue(leaseId, out TimeSpan end) && end - Now >= period;

    /// <summary>Renews a lease and returns its time to live. Returns null if it has expired, which also deleted the entry.</summary>
    public async ValueTask<TimeSpan?> RenewAsync(long leaseId, CancellationToken token)
    {
        try
        {
            TimeSpan start = Now;
            TimeSpan timeToLive = (await store.Leases.KeepAliveAsync(leaseId, token).InPlace()).TimeToLive;
            Remember(leaseId, start + timeToLive);
            return timeToLive;
        }
        catch (RaftKvException error) when (error.Error == RaftKvError.LeaseNotFound)
        {
            return null;
        }
    }

    private void Remember(long leaseId, TimeSpan end)
    {
        if (!_earliestEnds.ContainsKey(leaseId) && Interlocked.Increment(ref _additions) % RememberedMax == 0)
            _earliestEnds.Clear();
        _earliestEnds[leaseId] = end;
    }
}
