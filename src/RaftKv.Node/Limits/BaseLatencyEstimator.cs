namespace RaftKv.Node.Limits;

/// <summary>Estimates the part of the latency that does not depend on the load, from writes with different loads. Not thread-safe.</summary>
/// <remarks>
/// A write's load is what the whole cluster completed while the write was in flight. If a writer counted only its own bytes, it would mistake the
/// queues of other writers for base latency, and the writers would lengthen each other's queues without limit.
/// </remarks>
internal sealed class BaseLatencyEstimator
{
    // Entries are applied in batches, so the loads of two writes with the same latency can differ severalfold by chance.
    private const int LoadRatioMin = 4;

    private (TimeSpan Latency, long BytesAhead, TimeSpan ExpiresAt) _lightWrite;

    public TimeSpan Latency { get; set; }

    /// <summary>Records a completed write.</summary>
    /// <param name="latency">Its latency.</param>
    /// <param name="bytes">Its size.</param>
    /// <param name="loadBytes">Its load, including its own bytes.</param>
    /// <param name="bytesPerSecond">A rate that the cluster has just reached.</param>
    /// <param name="now">The time.</param>
    public void Add(TimeSpan latency, long bytes, long loadBytes, double bytesPerSecond, TimeSpan now)
    {
        long bytesAhead = loadBytes - bytes;
        if (now > _lightWrite.ExpiresAt || Unexplained(latency, bytesAhead) >= Unexplained(_lightWrite.Latency, _lightWrite.BytesAhead))
            _lightWrite = (latency, bytesAhead, now + (2 * latency));
        double lightSeconds = Math.Min(latency.TotalSeconds, _lightWrite.Latency.TotalSeconds);
        double loadSeconds = _lightWrite.BytesAhead / bytesPerSecond;
        // The smallest window has two writes, so no lighter load may ever follow.
        bool isLight = LoadRatioMin * loadSeconds <= lightSeconds || _lightWrite.BytesAhead < 1.5 * bytes;
        double lowerBound = isLight ? lightSeconds - loadSeconds : 0;
        Latency = TimeSpan.FromSeconds(Math.Max(lowerBound, Math.Min(Latency.TotalSeconds, latency.TotalSeconds)));

        // The seconds of a latency that the bytes ahead cannot have caused.
        double Unexplained(TimeSpan total, long ahead) => total.TotalSeconds - (ahead / bytesPerSecond);
    }
}
