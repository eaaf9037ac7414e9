using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Numerics;
using RaftKv.Raft;
using Tag = System.Collections.Generic.KeyValuePair<string, object?>;

namespace RaftKv.Node.Telemetry;

/// <summary>A meter that repeats its tags on every measurement, and whose histograms advise their buckets.</summary>
/// <remarks>The console and the server select a member by the meter's tags. OTLP exports only those of the first meter of a name.</remarks>
internal sealed class TaggedMeter(string meterName, Tag[]? meterTags = null) : IDisposable
{
    // The bucket boundaries within each power of ten.
    private static readonly int[] BoundarySteps = [1, 2, 3, 5, 7];

    private readonly Meter _meter = new(new MeterOptions(meterName) { Tags = meterTags });

    public static TaggedMeter ForMember(string name, string cluster, NodeId node) =>
        new(name, [new("raftkv.cluster", cluster), new("raftkv.node", node.Value)]);

    public TaggedCounter CreateCounter(string name, string unit) => new(this, _meter.CreateCounter<long>(name, unit));

    /// <summary>Creates a histogram with buckets between two powers of ten. The defaults suit a latency in seconds.</summary>
    public TaggedHistogram<T> CreateHistogram<T>(string name, string unit, decimal lowest = 0.00001m, decimal highest = 100)
        where T : struct, INumber<T>
    {
        List<T> boundaries = [];
        for (decimal power = lowest; power < highest; power *= 10)
            boundaries.AddRange(BoundarySteps.Select(step => T.CreateChecked(step * power)));
        InstrumentAdvice<T> advice = new() { HistogramBucketBoundaries = [.. boundaries, T.CreateChecked(highest)] };
        return new(this, _meter.CreateHistogram(name, unit, advice: advice));
    }

    public void CreateObservableCounter(string name, Func<long> observe, string unit) =>
        _meter.CreateObservableCounter(name, () => new Measurement<long>(observe(), meterTags), unit);

    public void CreateObservableGauge<T>(string name, Func<T> observe, string unit)
        where T : struct => _meter.CreateObservableGauge(name, () => new Measurement<T>(observe(), meterTags), unit);

    public void CreateObservableGauge(string name, Func<IEnumerable<Measurement<long>>> observe, string unit) =>
        _meter.CreateObservableGauge(name, () => observe().Select(sample => new Measurement<long>(sample.Value, WithMeterTags(sample.Tags))), unit);

    public void Dispose() => _meter.Dispose();

    // The measurement's own tags stay first, for listeners that read them by position.
    private TagList WithMeterTags(ReadOnlySpan<Tag> tags)
    {
        TagList allTags = new(tags);
        foreach (Tag tag in meterTags ?? [])
            allTags.Add(tag);
        return allTags;
    }

    internal sealed class TaggedCounter(TaggedMeter meter, Counter<long> counter)
    {
        public void Add(long delta, params ReadOnlySpan<Tag> tags)
        {
            if (counter.Enabled)
                counter.Add(delta, meter.WithMeterTags(tags));
        }
    }

    internal sealed class TaggedHistogram<T>(TaggedMeter meter, Histogram<T> histogram)
        where T : struct
    {
        public bool Enabled => histogram.Enabled;

        public void Record(T value, params ReadOnlySpan<Tag> tags)
        {
            if (histogram.Enabled)
                histogram.Record(value, meter.WithMeterTags(tags));
        }
    }
}
