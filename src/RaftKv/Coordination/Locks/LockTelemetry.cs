using Microsoft.Extensions.Logging;
using RaftKv.Housekeeping;

namespace RaftKv.Coordination;

/// <summary>Measures the locks and semaphore slots of one store, and logs one warning for those that are lost together.</summary>
internal sealed class LockTelemetry(IKeyValueStore store, TimeProvider timeProvider)
{
    private const int ExamplesMax = 3;

    // In an outage, leases run out one after another. The warning waits for an interval without a loss, but only for so many intervals.
    private const int SummaryIntervalsMax = 10;
    private static readonly TimeSpan SummaryInterval = TimeSpan.FromSeconds(1);

    private readonly ILogger _logger = StoreContext.Of(store).Logger;
    private readonly Lock _lock = new();
    private List<string> _examples = [];
    private int _lostCount;
    private Action<string, HoldEndReason>? _onCountedHoldEnded;
    private Action<string, HoldEndReason>? _onUncountedHoldEnded;

    private LockMetrics? Metrics => StoreContext.Of(store).LockMetrics;

    /// <summary>Starts to measure a wait. It counts as failed if the measurement is disposed of without a result.</summary>
    public WaitMeasurement MeasureWait(string holdName) => new(this, holdName, timeProvider);

    // A hold that began before the metrics existed must not lower their count when it ends.
    private void Track(string holdName, WaitQueueEntry hold)
    {
        LockMetrics? metrics = Metrics;
        metrics?.RecordAcquired();
        hold.ObserveEnd(holdName, metrics is null
            ? _onUncountedHoldEnded ??= (name, reason) => _ = RecordEndAsync(name, reason, metrics: null)
            : _onCountedHoldEnded ??= (name, reason) => _ = RecordEndAsync(name, reason, Metrics));
    }

    private async Task RecordEndAsync(string name, HoldEndReason reason, LockMetrics? metrics)
    {
        metrics?.RecordEnded(reason.IsLoss);
        if (!reason.IsLoss || !_logger.IsEnabled(LogLevel.Warning))
            return;
        lock (_lock)
        {
            if (_examples.Count < ExamplesMax)
                _examples.Add($"{name} ({reason.Text})");
            if (++_lostCount > 1)
                return;
        }
        await LogSummaryAsync().InPlace();
    }

    private async Task LogSummaryAsync()
    {
        AmbientContext.Clear();
        int count = 0;
        for (int interval = 0; interval < SummaryIntervalsMax && count != Volatile.Read(ref _lostCount); interval++)
        {
            count = Volatile.Read(ref _lostCount);
            await InPlaceTask.Delay(SummaryInterval, timeProvider).InPlace();
        }
        List<string> examples;
        lock (_lock)
            (count, examples, _lostCount, _examples) = (_lostCount, _examples, 0, []);
        CoordinationLog.LocksLost(_logger, count, string.Join(", ", examples));
    }

    internal sealed class WaitMeasurement(LockTelemetry telemetry, string holdName, TimeProvider clock) : IDisposable
    {
        private readonly long _startedAt = clock.GetTimestamp();
        private string _outcome = "failed";

        /// <param name="hold">The hold, which is then counted until it ends. Null after a timeout.</param>
        public void SetResult(WaitQueueEntry? hold)
        {
            _outcome = hold is null ? "timeout" : "acquired";
            if (hold is not null)
                telemetry.Track(holdName, hold);
        }

        public void Dispose() => telemetry.Metrics?.RecordWait(clock.GetElapsedTime(_startedAt), _outcome);
    }
}
