using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace RaftKv.Client.Telemetry;

/// <summary>The figures of one client, under the meter <c>RaftKv.Client</c>. docs/operating/metrics.md describes each.</summary>
internal sealed class ClientMetrics : IDisposable
{
    public const string Name = "RaftKv.Client";

    private readonly Meter _meter = new(Name);
    private readonly Histogram<double> _requests;
    private readonly Counter<long> _failures;
    private readonly Counter<long> _streams;
    private int _watches;

    public ClientMetrics()
    {
        _requests = _meter.CreateHistogram<double>("raftkv.client.request.duration", "s");
        _failures = _meter.CreateCounter<long>("raftkv.client.failures", "{attempt}");
        _streams = _meter.CreateCounter<long>("raftkv.client.watch.streams", "{stream}");
        _meter.CreateObservableGauge("raftkv.client.watches", () => Volatile.Read(ref _watches), "{watch}");
    }

    /// <summary>A request has ended.</summary>
    /// <param name="time">The client's clock.</param>
    /// <param name="since">When it began.</param>
    /// <param name="outcome">Whether it was applied where it failed; null for an answer.</param>
    public void Ended(TimeProvider time, long since, WriteOutcome? outcome = null)
    {
        if (!_requests.Enabled)
            return;
        string told = outcome switch
        {
            null => "answered",
            WriteOutcome.Unknown => "unknown",
            WriteOutcome.NotApplied => "not_applied",
            _ => "applied",
        };
        _requests.Record(time.GetElapsedTime(since).TotalSeconds, new KeyValuePair<string, object?>("raftkv.outcome", told));
    }

    /// <summary>An endpoint did not do what it was asked for; others may have been asked since.</summary>
    public void Failed(string endPoint, RaftKvError error) =>
        _failures.Add(1, new TagList { { "raftkv.endpoint", endPoint }, { "raftkv.error", error.ToString() } });

    /// <summary>An endpoint was asked for all watches.</summary>
    public void StreamBegun(string endPoint) => _streams.Add(1, new KeyValuePair<string, object?>("raftkv.endpoint", endPoint));

    /// <summary>Watches have come or gone.</summary>
    public void Watching(int change) => Interlocked.Add(ref _watches, change);

    public void Dispose() => _meter.Dispose();
}
