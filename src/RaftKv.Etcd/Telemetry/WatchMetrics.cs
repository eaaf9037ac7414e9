using System.Collections.Concurrent;
using Prometheus;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The watch stream metrics, under the names that etcd dashboards use.</summary>
internal sealed class WatchMetrics(MetricFactory factory)
{
    private readonly Gauge _streamCountGauge = factory.CreateGauge("etcd_debugging_mvcc_watch_stream_total", "Watch streams.");
    private readonly Gauge _watchCountGauge = factory.CreateGauge("etcd_debugging_mvcc_watcher_total", "Active watches.");
    private readonly Gauge _slowWatchCountGauge = factory.CreateGauge(
        "etcd_debugging_mvcc_slow_watcher_total", "Watches on streams that are behind.");
    private readonly ConcurrentDictionary<Func<(int Watches, bool IsSlow)>, bool> _streamStatsCallbacks = [];

    /// <summary>Registers a stream's callback, which reports the stream's state at scrape time.</summary>
    public void AddStream(Func<(int Watches, bool IsSlow)> getStats) => _streamStatsCallbacks.TryAdd(getStats, true);

    public void RemoveStream(Func<(int Watches, bool IsSlow)> getStats) => _streamStatsCallbacks.TryRemove(getStats, out _);

    /// <summary>Brings the metrics up to date.</summary>
    public void PublishToPrometheus()
    {
        (int Watches, bool IsSlow)[] streamStats = [.. _streamStatsCallbacks.Keys.Select(getStats => getStats())];
        _streamCountGauge.Set(streamStats.Length);
        _watchCountGauge.Set(streamStats.Sum(stream => stream.Watches));
        _slowWatchCountGauge.Set(streamStats.Sum(stream => stream.IsSlow ? stream.Watches : 0));
    }
}
