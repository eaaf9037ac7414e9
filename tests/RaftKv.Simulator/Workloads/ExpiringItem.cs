using RaftKv.Simulator.Application;
using static RaftKv.Simulator.Application.FeatureWorkload;

namespace RaftKv.Simulator.Workloads;

/// <summary>A key that expires, and the times between which it must. All times are microseconds of the simulation.</summary>
/// <param name="key">The key.</param>
/// <param name="timeToLive">Its time to live, or that of its lease.</param>
/// <param name="lease">Its own lease, or 0 for a key with <see cref="PutOptions.TimeToLive"/>.</param>
internal sealed class ExpiringItem(string key, long timeToLive, long lease)
{
    // Leases count whole milliseconds.
    private const long RoundingMicros = 5000;

    // The interval at which the leader logs the cluster's clock.
    private const long ClockInterval = 5 * Second;

    private long _renewedAt;
    private long _graceMicros;

    public string Key => key;

    public long TimeToLive => timeToLive;

    public long Lease => lease;

    /// <summary>The revision that wrote the key.</summary>
    public required long Revision { get; init; }

    /// <summary>
    /// Whether <see cref="LatestExpiry"/> applies. It needs the format with the cluster's clock, and a known time of the last renewal.
    /// </summary>
    public required bool HasBound { get; set; }

    public long EarliestExpiry { get; private set; }

    public long LatestExpiry => !HasBound ? long.MaxValue
        : _renewedAt + _graceMicros + (long)(timeToLive * (1 + FaultMonitor.DriftMax)) + (lease == 0 ? (3 * Second) + (timeToLive / 100) : Second);

    /// <summary>Records an acknowledged put, grant or renewal.</summary>
    public void RecordRenewal(long sentAt, long now) =>
        (EarliestExpiry, _renewedAt) = (Math.Max(EarliestExpiry, sentAt + (long)(timeToLive * (1 - FaultMonitor.DriftMax)) - RoundingMicros), now);

    /// <summary>All members were down from this time on. A lease that was valid then must last that much longer.</summary>
    public void AddDowntime(long from, long micros) => EarliestExpiry += lease != 0 && from < EarliestExpiry ? micros : 0;

    /// <summary>Whether the key must expire on time despite an incident, provided that the wall clocks measure the downtime.</summary>
    public bool CountsDowntimeOf(Incident incident) =>
        lease == 0 && incident is { IsOnlyDowntime: true, Elections: <= 1 } && _renewedAt < incident.StartMicros - (Second / 5);

    /// <summary>Extends the bound by an incident's duration, and by the time that its new leaders could not know to have passed.</summary>
    public void ExtendBound(Incident incident)
    {
        // A lease has a logged deadline once it has not been renewed for four tenths of its time to live.
        long unlogged = timeToLive * 4 / 10;
        long lost = incident.StartMicros - _renewedAt - _graceMicros > unlogged + Second ? ClockInterval : Math.Max(unlogged + Second, ClockInterval);
        _graceMicros += incident.EndMicros - incident.StartMicros + (Second / 2) + (incident.IsOrderly ? 0 : incident.Elections * lost);
    }

    public override string ToString() => $"Key {key} with {(lease == 0 ? "a time to live" : "a lease")} of {timeToLive / 1000} ms";
}
