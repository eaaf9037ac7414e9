using RaftKv.Node.Telemetry;
using static RaftKv.Node.Telemetry.TaggedMeter;

namespace RaftKv.Housekeeping;

/// <summary>The metrics of locks and semaphore slots. Their names are not tags, because an application may have any number of them.</summary>
internal sealed class LockMetrics
{
    private static readonly Lazy<LockMetrics> SharedByClients = new(static () => new LockMetrics(new TaggedMeter("RaftKv.Client")));

    private readonly TaggedCounter _lostLocks;
    private readonly TaggedHistogram<double> _waitSeconds;
    private long _heldCount;

    public LockMetrics(TaggedMeter meter)
    {
        meter.CreateObservableGauge("raftkv.lock.held", () => Interlocked.Read(ref _heldCount), "{lock}");
        _lostLocks = meter.CreateCounter("raftkv.lock.lost", "{lock}");
        _waitSeconds = meter.CreateHistogram<double>("raftkv.lock.wait.duration", "s", lowest: 0.0001m, highest: 1000);
    }

    /// <summary>The total of all clients in the process. No tag tells clients apart, so separate gauges would overwrite each other.</summary>
    public static LockMetrics OfClients => SharedByClients.Value;

    public void RecordWait(TimeSpan duration, string outcome) =>
        _waitSeconds.Record(duration.TotalSeconds, new KeyValuePair<string, object?>("raftkv.outcome", outcome));

    public void RecordAcquired() => Interlocked.Increment(ref _heldCount);

    public void RecordEnded(bool isLost)
    {
        Interlocked.Decrement(ref _heldCount);
        // Adding 0 creates the series, so that a backend sees the first loss as an increase.
        _lostLocks.Add(isLost ? 1 : 0);
    }
}
