namespace RaftKv.Node.Limits;

/// <summary>Estimates the part of the latency that does not depend on the load, from a light load and a heavy one. Not thread-safe.</summary>
/// <remarks>
/// A saturated link or disk keeps its throughput under any load. So a silence with a much lower throughput was not caused by its load.
/// The loads are those of the whole cluster. If a writer counted only its own bytes, it would mistake the queues of other writers for base latency,
/// and the writers would lengthen each other's queues without limit.
/// </remarks>
internal sealed class BaseLatencyEstimator
{
    // Entries are applied in batches, so the throughputs of a saturated cluster differ by chance, by up to a factor of two.
    private const double LightThroughputShare = 0.35;
    private const int LifetimeInDurations = 4;

    private LoadedDelay _light;
    private LoadedDelay _heavy;

    public TimeSpan Latency { get; private set; }

    /// <summary>The latency under the highest recent load.</summary>
    public TimeSpan HeavyLatency => _heavy.Duration;

    /// <summary>The load of the silence that has measured <see cref="Latency"/>.</summary>
    public long LightBytes => _light.Bytes;

    /// <summary>Records a completed write.</summary>
    /// <param name="write">Its latency, and what all writers completed meanwhile.</param>
    /// <param name="highestLatency">The highest latency in its batch. Its own would overstate the throughput.</param>
    public void AddWrite(in LoadedDelay write, TimeSpan highestLatency)
    {
        if (write.Bytes >= _heavy.Bytes || IsOld(_heavy, write.MeasuredAt))
            _heavy = write with { Duration = highestLatency };
        else if (write.Bytes > LightThroughputShare * _heavy.Bytes && highestLatency > _heavy.Duration)
            _heavy = new LoadedDelay(highestLatency, _heavy.Bytes, write.MeasuredAt);
        _light.Duration = Durations.Min(_light.Duration, write.Duration);
        Latency = Durations.Min(Latency, write.Duration);
    }

    /// <summary>Records a silence, if one has ended. Returns whether a recent silence measures the base latency.</summary>
    /// <param name="silence">The silence.</param>
    /// <param name="smallestWindowBytes">No lighter load than this may ever follow, so its silence needs no comparison.</param>
    /// <param name="now">The time.</param>
    public bool Update(LoadedDelay? silence, long smallestWindowBytes, TimeSpan now)
    {
        bool isLightest = silence?.Bytes <= smallestWindowBytes;
        if (silence is { } ended && (isLightest || IsOld(_light, now) || UnexplainedSeconds(ended) >= UnexplainedSeconds(_light)))
            _light = ended;
        if (!isLightest && (IsOld(_light, now) || UnexplainedSeconds(_light) <= 0))
            return false;
        Latency = Durations.Max(Latency, _light.Duration);
        return true;
    }

    private static bool IsOld(in LoadedDelay delay, TimeSpan now) => now - delay.MeasuredAt > LifetimeInDurations * delay.Duration;

    // The heavy load may date from before a fall of the capacity, so it counts as at least as slow as the silence.
    private double UnexplainedSeconds(in LoadedDelay silence) => silence.Duration.TotalSeconds
        - (Durations.Max(_heavy.Duration, silence.Duration).TotalSeconds * silence.Bytes / (LightThroughputShare * Math.Max(1, _heavy.Bytes)));
}
