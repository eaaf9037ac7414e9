namespace RaftKv.Node.Limits;

/// <summary>Estimates the part of the latency that does not depend on the load, from writes with different loads. Not thread-safe.</summary>
/// <remarks>
/// A write's load is what the whole cluster completed while the write was in flight. If a writer counted only its own bytes, it would mistake the
/// queues of other writers for base latency, and the writers would lengthen each other's queues without limit.
/// </remarks>
internal sealed class BaseLatencyEstimator
{
    // Entries are applied in batches, so the loads of two writes with the same latency differ by chance.
    private const double LoadWeight = 1.5;
    private const int LifetimeInLatencies = 4;

    // The recent delay that its load explains least, and the estimate without it.
    private (TimeSpan Latency, long BytesAhead, TimeSpan EndedAt, TimeSpan EarlierEstimate) _lightSample;
    private (long ClusterBytes, TimeSpan From, TimeSpan Until) _gap;
    private double _bytesPerSecond = 1;

    public TimeSpan Latency { get; set; }

    /// <summary>Measures the gap before a batch of other writers. When flushes slow down, only one writer may have a write in the first.</summary>
    /// <param name="clusterBytes">What all writers have completed.</param>
    /// <param name="hasWaited">Whether this writer has had writes in flight since the last call, and none has completed.</param>
    /// <param name="now">The time.</param>
    public void ObserveCluster(long clusterBytes, bool hasWaited, TimeSpan now)
    {
        if (hasWaited && clusterBytes == _gap.ClusterBytes)
        {
            _gap.Until = now;
            return;
        }
        if (hasWaited && _gap.Until - _gap.From > Latency)
            KeepIfLighter(_gap.Until - _gap.From, clusterBytes - _gap.ClusterBytes, now);
        _gap = (clusterBytes, now, now);
    }

    /// <summary>Records a completed write.</summary>
    /// <param name="latency">Its latency.</param>
    /// <param name="bytes">Its size.</param>
    /// <param name="loadBytes">Its load, including its own bytes.</param>
    /// <param name="bytesPerSecond">A rate that the cluster has just reached.</param>
    /// <param name="now">The time.</param>
    public void Add(TimeSpan latency, long bytes, long loadBytes, double bytesPerSecond, TimeSpan now)
    {
        long bytesAhead = loadBytes - bytes;
        _bytesPerSecond = bytesPerSecond;
        // The first write of a large batch looks light until the rest has completed.
        if (CompletionStatistics.IsSameBatch(_lightSample.EndedAt, _lightSample.Latency, now) && bytesAhead > _lightSample.BytesAhead)
        {
            _lightSample.BytesAhead = bytesAhead;
            Latency = Min(Latency, _lightSample.EarlierEstimate);
        }
        KeepIfLighter(latency, bytesAhead, now);
        _lightSample.Latency = Min(_lightSample.Latency, latency);
        // The smallest window has two writes, so no lighter load may ever follow.
        double weight = _lightSample.BytesAhead < 1.5 * bytes ? 1 : LoadWeight;
        double lowerBound = UnexplainedSeconds(_lightSample.Latency, _lightSample.BytesAhead, weight);
        Latency = TimeSpan.FromSeconds(Math.Max(lowerBound, Min(Latency, latency).TotalSeconds));
    }

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private void KeepIfLighter(TimeSpan latency, long bytesAhead, TimeSpan now)
    {
        if (now - _lightSample.EndedAt > LifetimeInLatencies * _lightSample.Latency
            || UnexplainedSeconds(latency, bytesAhead) >= UnexplainedSeconds(_lightSample.Latency, _lightSample.BytesAhead))
        {
            _lightSample = (latency, bytesAhead, now, Latency);
        }
    }

    // The part of a latency that the bytes ahead cannot have caused.
    private double UnexplainedSeconds(TimeSpan latency, long bytesAhead, double weight = LoadWeight) =>
        latency.TotalSeconds - (weight * bytesAhead / _bytesPerSecond);
}
