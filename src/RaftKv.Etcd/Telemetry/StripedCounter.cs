using Prometheus;

namespace RaftKv.Etcd.Telemetry;

/// <summary>A cheap counter for hot paths. Its value is copied to the Prometheus metric at scrape time.</summary>
internal sealed class StripedCounter(ICounter metric)
{
    // Each stripe has its own cache line, to avoid contention between processors.
    private const int CountersPerCacheLine = 8;
    private static readonly int StripeCount = Math.Min(Environment.ProcessorCount, 8);

    private readonly long[] _counters = new long[(StripeCount + 1) * CountersPerCacheLine];

    public long Value => _counters.Sum();

    // Skip the first cache line. It holds the array's length, which every processor reads.
    public void Add(long count = 1) =>
        Interlocked.Add(ref _counters[(Thread.GetCurrentProcessorId() % StripeCount + 1) * CountersPerCacheLine], count);

    public void PublishToPrometheus() => metric.IncTo(Value);
}
