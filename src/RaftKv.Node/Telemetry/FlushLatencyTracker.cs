namespace RaftKv.Node.Telemetry;

/// <summary>The durations of the log's latest flushes, kept even if metrics have no listener.</summary>
internal sealed class FlushLatencyTracker(TimeProvider clock)
{
    private const int SampleCountMax = 64;

    private static readonly TimeSpan SampleAgeMax = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly (long Start, long End)[] _recentFlushes = new (long, long)[SampleCountMax];
    private long _totalFlushCount;

    /// <summary>Records a flush that has just ended.</summary>
    public void RecordFlush(long startTimestamp)
    {
        long endTimestamp = clock.GetTimestamp();
        lock (_lock)
            _recentFlushes[_totalFlushCount++ % SampleCountMax] = (startTimestamp, endTimestamp);
    }

    /// <summary>Returns the number of recent flushes and their median duration, which a single pause does not affect.</summary>
    public (int Count, TimeSpan Median) Summarize()
    {
        (long Start, long End)[] flushes;
        lock (_lock)
            flushes = _recentFlushes[..(int)Math.Min(_totalFlushCount, SampleCountMax)];
        TimeSpan[] durations =
        [
            .. flushes.Where(flush => clock.GetElapsedTime(flush.End) < SampleAgeMax).Select(
                flush => clock.GetElapsedTime(flush.Start, flush.End)).Order(),
        ];
        return (durations.Length, durations.Length == 0 ? TimeSpan.Zero : durations[(durations.Length - 1) / 2]);
    }
}
