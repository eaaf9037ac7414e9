using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using static RaftKv.Node.Telemetry.TaggedMeter;

namespace RaftKv.Client.Telemetry;

/// <summary>The metrics of one client, under the meter <c>RaftKv.Client</c>. docs/reference/metrics.md describes each.</summary>
internal sealed class ClientMetrics : IDisposable
{
    public const string MeterName = "RaftKv.Client";

    private readonly TaggedMeter _meter = new(MeterName);
    private readonly TaggedHistogram<double> _requestDuration;
    private readonly TaggedCounter _failedAttemptCounter;
    private readonly TaggedCounter _watchStreamsStarted;
    private readonly TaggedCounter _refusedWrites;
    private int _activeWatchCount;

    public ClientMetrics()
    {
        _requestDuration = _meter.CreateHistogram<double>("raftkv.client.request.duration", "s");
        _failedAttemptCounter = _meter.CreateCounter("raftkv.client.failures", "{attempt}");
        _watchStreamsStarted = _meter.CreateCounter("raftkv.client.watch.streams", "{stream}");
        _meter.CreateObservableGauge("raftkv.client.watches", () => Volatile.Read(ref _activeWatchCount), "{watch}");
        _meter.CreateObservableGauge("raftkv.client.writes.waiting", () => Overload?.WaitingCount ?? 0, "{write}");
        _refusedWrites = _meter.CreateCounter("raftkv.client.writes.refused", "{write}");
    }

    /// <summary>The source of the number of waiting writes.</summary>
    public OverloadReporter? Overload { get; set; }

    /// <summary>Counts a write that the client has refused without sending it.</summary>
    public void RecordRefusedWrite() => _refusedWrites.Add(1);

    /// <summary>Records a completed request.</summary>
    /// <param name="time">The client's clock.</param>
    /// <param name="startedAt">The timestamp at which the request began.</param>
    /// <param name="outcome">The outcome of a failed request, or null if the request succeeded.</param>
    public void RecordRequest(TimeProvider time, long startedAt, WriteOutcome? outcome = null)
    {
        if (!_requestDuration.Enabled)
            return;
        string outcomeTag = outcome switch
        {
            null => "answered",
            WriteOutcome.Unknown => "unknown",
            WriteOutcome.NotApplied => "not_applied",
            _ => "applied",
        };
        _requestDuration.Record(time.GetElapsedTime(startedAt).TotalSeconds, new KeyValuePair<string, object?>("raftkv.outcome", outcomeTag));
    }

    /// <summary>Counts a failed attempt. The request may still succeed at another endpoint.</summary>
    public void RecordFailedAttempt(string endPoint, RaftKvError error) =>
        _failedAttemptCounter.Add(1, new("raftkv.endpoint", endPoint), new("raftkv.error", error.ToString()));

    /// <summary>Counts a new watch stream.</summary>
    public void RecordWatchStreamStarted(string endPoint) =>
        _watchStreamsStarted.Add(1, new KeyValuePair<string, object?>("raftkv.endpoint", endPoint));

    /// <summary>Adjusts the number of active watches.</summary>
    public void AddActiveWatches(int delta) => Interlocked.Add(ref _activeWatchCount, delta);

    public void Dispose() => _meter.Dispose();
}
