namespace RaftKv.Node.Telemetry;

/// <summary>The durations of the log's latest flushes, kept even if metrics have no listener.</summary>
internal sealed class FlushLatencyTracker(TimeProvider time)
{
    private const int FlushesMax = 64;

    private static readonly TimeSpan AgeMax = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly (long Start, long End)[] _flushes = new (long, long)[FlushesMax];
    private long _count;

    /// <summary>Records a flush that has just ended.</summary>
    public void Add(long start)
    {
        long end = time.GetTimestamp();
        lock (_lock)
            _flushes[_count++ % FlushesMax] = (start, end);
    }

    /// <summary>Returns the number of recent flushes and their median duration, which a single pause does not affect.</summary>
    public (int Count, TimeSpan Median) Summarize()
    {
        (long Start, long End)[] flushes;
        lock (_lock)
            flushes = _flushes[..(int)Math.Min(_count, FlushesMax)];
        TimeSpan[] times =
        [
            .. flushes.Where(flush => time.GetElapsedTime(flush.End) < AgeMax).Select(flush => time.GetElapsedTime(flush.Start, flush.End)).Order(),
        ];
        return (times.Length, times.Length == 0 ? TimeSpan.Zero : times[(times.Length - 1) / 2]);
    }
}
