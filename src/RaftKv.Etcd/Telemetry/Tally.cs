using Prometheus;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Counts what happens with every call, which costs next to nothing, and tells the metric of it when somebody looks.</summary>
internal sealed class Tally(ICounter metric)
{
    // Processors that add to one cache line wait for each other, so they have a line each.
    private const int CountersPerLine = 8;
    private static readonly int Lines = Math.Min(Environment.ProcessorCount, 8);

    private readonly long[] _counters = new long[(Lines + 1) * CountersPerLine];

    public long Value => _counters.Sum();

    // The first line has the array's length, which all of them read.
    public void Add(long count = 1) => Interlocked.Add(ref _counters[(Thread.GetCurrentProcessorId() % Lines + 1) * CountersPerLine], count);

    public void Tell() => metric.IncTo(Value);
}
