using System.Diagnostics.Metrics;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Members;

/// <summary>Records this member's metrics for the last few minutes, so that the charts include the time before the page was opened.</summary>
internal sealed class ChartMetricsRecorder : IDisposable
{
    private const int SamplesMax = 150;

    private static readonly TimeSpan SampleIntervalMin = TimeSpan.FromSeconds(1.5);

    private readonly KeyValueStore _store;
    private readonly TimeProvider _time;
    private readonly MeterListener _listener = new();
    private readonly DurationHistogram _writeDurations = new();
    private readonly DurationHistogram _flushDurations = new();
    private readonly Lock _lock = new();
    private readonly Queue<ChartSampleDto> _samples = new();
    private (long At, long Revision)? _lastSample;

    // Selects this member's measurements, because a process may run several members. With discovery, the ID is known only once the store is open.
    private long _memberId;

    public ChartMetricsRecorder(KeyValueStore store, TimeProvider time)
    {
        (_store, _time) = (store, time);
        _listener.InstrumentPublished = Subscribe;
        _listener.SetMeasurementEventCallback<double>((_, seconds, _, state) =>
        {
            MemberHistogram memberHistogram = (MemberHistogram)state!;
            if (memberHistogram.MemberId == Volatile.Read(ref _memberId))
                memberHistogram.Histogram.Add(seconds);
        });
        _listener.Start();
    }

    /// <summary>Returns the samples, oldest first.</summary>
    public IReadOnlyList<ChartSampleDto> ListSamples()
    {
        lock (_lock)
            return [.. _samples];
    }

    /// <summary>Called each second; takes a sample at every other call.</summary>
    public void TakeSampleIfDue()
    {
        KeyValueStoreStatus status = _store.Status;
        Volatile.Write(ref _memberId, status.NodeId.Value);
        // Wait until the member is ready, because catching up after startup would inflate the write rate.
        if (status.Fault is not null || (_lastSample is null && !status.IsReady))
            return;
        if (_lastSample is var (sampledAt, previousRevision))
        {
            TimeSpan elapsed = _time.GetElapsedTime(sampledAt);
            if (elapsed < SampleIntervalMin)
                return;
            Add(new ChartSampleDto(
                _time.GetUtcNow().ToUnixTimeMilliseconds(), Math.Round(Math.Max(0, status.Revision - previousRevision) / elapsed.TotalSeconds, 1),
                _writeDurations.GetQuantileMillisAndReset(0.99), _flushDurations.GetQuantileMillisAndReset(0.99), status.StoreBytesUsed));
        }
        _lastSample = (_time.GetTimestamp(), status.Revision);
    }

    public void Dispose() => _listener.Dispose();

    private void Add(ChartSampleDto sample)
    {
        lock (_lock)
        {
            _samples.Enqueue(sample);
            if (_samples.Count > SamplesMax)
                _samples.Dequeue();
        }
    }

    private void Subscribe(Instrument instrument, MeterListener listener)
    {
        DurationHistogram? histogram = instrument.Name switch
        {
            "raftkv.proposal.duration" => _writeDurations,
            "raftkv.log.write.duration" => _flushDurations,
            _ => null,
        };
        if (histogram is not null && Equals(TagOf(instrument, "raftkv.cluster"), _store.Diagnostics.ClusterId)
            && TagOf(instrument, "raftkv.node") is long member)
            listener.EnableMeasurementEvents(instrument, new MemberHistogram(member, histogram));
    }

    private static object? TagOf(Instrument instrument, string name) => instrument.Meter.Tags?.FirstOrDefault(tag => tag.Key == name).Value;

    private sealed record MemberHistogram(long MemberId, DurationHistogram Histogram);
}
