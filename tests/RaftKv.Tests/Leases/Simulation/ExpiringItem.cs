using RaftKv.Testing.World;

namespace RaftKv.Tests.Leases.Simulation;

/// <summary>A key that expires, and the times between which it must. All times are microseconds of the simulation.</summary>
/// <param name="key">The key.</param>
/// <param name="timeToLive">Its time to live, or that of its lease.</param>
/// <param name="lease">Its own lease, or 0 for a key with <see cref="PutOptions.TimeToLive"/>.</param>
internal sealed class ExpiringItem(string key, long timeToLive, long lease)
{
    private const long Second = 1_000_000;

    // Leases count whole milliseconds.
    private const long Rounding = 5000;

    private long _earliest;
    private long _latest;

    public string Key => key;

    public long TimeToLive => timeToLive;

    public long Lease => lease;

    /// <summary>The revision that wrote the key.</summary>
    public long Revision { get; set; }

    public int RenewalsLeft { get; set; }

    public long RenewAt { get; set; }

    public (Task Call, long SentAt)? Renewal { get; set; }

    /// <summary>A put, grant or renewal that was sent at this time has been acknowledged.</summary>
    public void Promise(long sentAt) => _earliest = Math.Max(_earliest, sentAt + timeToLive - Rounding);

    /// <summary>A put, grant or renewal may have taken effect just now.</summary>
    public void Allow(long now) => _latest = Math.Max(_latest, now + timeToLive + (lease == 0 ? (3 * Second) + (timeToLive / 100) : Second));

    /// <summary>A lease may last longer by this time. A key with a time to live may not.</summary>
    public void Excuse(long micros) => _latest += lease == 0 ? 0 : micros;

    /// <summary>A crash loses the time since a held lease was renewed or since the clock was logged, plus the time to notice it.</summary>
    public void ExcuseCrash() => Excuse(Math.Max(Math.Min(timeToLive * 4 / 10, 45 * Second), 5 * Second) + (3 * Second));

    /// <summary>All members were down from this time on. A lease that was valid then must last that much longer.</summary>
    public void AddDowntime(long from, long micros) => _earliest += lease != 0 && from < _earliest ? micros : 0;

    public void CheckGone(long now)
    {
        if (now < _earliest)
            throw new SimulationException($"{this} expired {(_earliest - now) / 1000} ms early, at {now / 1000} ms.");
    }

    public void CheckPresent(long now, string where)
    {
        if (now > _latest && Renewal is null)
            throw new SimulationException($"{this} is {where} {(now - _latest) / 1000} ms after its bound, at {now / 1000} ms.");
    }

    public override string ToString() => $"Key {key} with {(lease == 0 ? "a time to live" : "a lease")} of {timeToLive / 1000} ms";
}
