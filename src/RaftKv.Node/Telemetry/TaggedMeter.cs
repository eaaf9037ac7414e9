using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Numerics;
using RaftKv.Raft;
using Tag = System.Collections.Generic.KeyValuePair<string, object?>;

namespace RaftKv.Node.Telemetry;

/// <summary>
/// A meter that repeats its tags on every measurement, and whose histograms advise their buckets. Its listeners' exceptions are reported and not
/// thrown.
/// </summary>
/// <remarks>The console and the server select a member by the meter's tags. OTLP exports only those of the first meter of a name.</remarks>
internal sealed class TaggedMeter(string meterName, Tag[]? meterTags = null) : IDisposable
{
    // The bucket boundaries within each power of ten.
    private static readonly int[] BoundarySteps = [1, 2, 3, 5, 7];

    private readonly Meter _meter = new(new MeterOptions(meterName) { Tags = meterTags });
    private volatile bool _isDisposed;

    public static TaggedMeter ForMember(string name, string cluster, NodeId node) =>
        new(name, [new("raftkv.cluster", cluster), new("raftkv.node", node.Value)]);

    public TaggedCounter CreateCounter(string name, string unit) => new(this, Publish(name, () => _meter.CreateCounter<long>(name, unit)));

    /// <summary>Creates a histogram with buckets between two powers of ten. The defaults suit a latency in seconds.</summary>
    public TaggedHistogram<T> CreateHistogram<T>(string name, string unit, decimal lowest = 0.00001m, decimal highest = 100)
        where T : struct, INumber<T>
    {
        List<T> boundaries = [];
        for (decimal power = lowest; power < highest; power *= 10)
            boundaries.AddRange(BoundarySteps.Select(step => T.CreateChecked(step * power)));
        InstrumentAdvice<T> advice = new() { HistogramBucketBoundaries = [.. boundaries, T.CreateChecked(highest)] };
        return new(this, Publish(name, () => _meter.CreateHistogram(name, unit, advice: advice)));
    }

    public void CreateObservableCounter(string name, Func<long> observe, string unit) =>
        Publish(name, () => _meter.CreateObservableCounter(name, () => Observe<long>(() => [new(observe())]), unit));

    public void CreateObservableGauge<T>(string name, Func<T> observe, string unit)
        where T : struct => CreateObservableGauge<T>(name, () => [new Measurement<T>(observe())], unit);

    public void CreateObservableGauge<T>(string name, Func<IEnumerable<Measurement<T>>> observe, string unit)
        where T : struct => Publish(name, () => _meter.CreateObservableGauge(name, () => Observe(observe), unit));

    public void Dispose()
    {
        _isDisposed = true;
        ObserverFailureReporter.MeterListeners.Run(_meter.Dispose);
    }

    private TInstrument? Publish<TInstrument>(string name, Func<TInstrument> create)
        where TInstrument : Instrument
    {
        try
        {
            return create();
        }
        catch (Exception publishFailure)
        {
            ObserverFailureReporter.MeterListeners.Report(publishFailure);
            return FindRegistered(name) as TInstrument;
        }
    }

    // An instrument is registered before the listeners are called. Using that instrument keeps the measurements of the listeners that work.
    private Instrument? FindRegistered(string name)
    {
        Instrument? found = null;
        using MeterListener finder = new();
        finder.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter == _meter && instrument.Name == name)
                found = instrument;
        };
        finder.Start();
        return found;
    }

    // A listener that throws during Dispose leaves the remaining instruments subscribed. They must not read a closed store.
    private IEnumerable<Measurement<T>> Observe<T>(Func<IEnumerable<Measurement<T>>> observe)
        where T : struct => _isDisposed ? [] : observe().Select(sample => new Measurement<T>(sample.Value, WithMeterTags(sample.Tags)));

    // The measurement's own tags stay first, for listeners that read them by position.
    private TagList WithMeterTags(ReadOnlySpan<Tag> tags)
    {
        TagList allTags = new(tags);
        foreach (Tag tag in meterTags ?? [])
            allTags.Add(tag);
        return allTags;
    }

    // The handlers are in methods of their own, so that the check for listeners is still inlined.
    internal sealed class TaggedCounter(TaggedMeter meter, Counter<long>? counter)
    {
        public void Add(long delta, params ReadOnlySpan<Tag> tags)
        {
            if (counter is { Enabled: true })
                CallListeners(delta, tags);
        }

        private void CallListeners(long delta, ReadOnlySpan<Tag> tags)
        {
            try
            {
                counter!.Add(delta, meter.WithMeterTags(tags));
            }
            catch (Exception addFailure)
            {
                ObserverFailureReporter.MeterListeners.Report(addFailure);
            }
        }
    }

    internal sealed class TaggedHistogram<T>(TaggedMeter meter, Histogram<T>? histogram)
        where T : struct
    {
        public bool Enabled => histogram is { Enabled: true };

        public void Record(T value, params ReadOnlySpan<Tag> tags)
        {
            if (Enabled)
                CallListeners(value, tags);
        }

        private void CallListeners(T value, ReadOnlySpan<Tag> tags)
        {
            try
            {
                histogram!.Record(value, meter.WithMeterTags(tags));
            }
            catch (Exception recordFailure)
            {
                ObserverFailureReporter.MeterListeners.Report(recordFailure);
            }
        }
    }
}
