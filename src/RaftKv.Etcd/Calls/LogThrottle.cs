namespace RaftKv.Etcd.Calls;

/// <summary>Limits a log message to ten lines in ten seconds. Under overload every request is slow, and a line for each adds to the load.</summary>
internal sealed class LogThrottle(TimeProvider time)
{
    private const int LinesPerPeriodMax = 10;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private long _periodStartTimestamp;
    private int _lineCount;
    private long _suppressedCount;

    /// <summary>Whether the message may be logged now.</summary>
    /// <param name="suppressedCount">The number of messages suppressed since the last logged one.</param>
    public bool ShouldLog(out long suppressedCount)
    {
        lock (_lock)
        {
            if (_lineCount == 0 || time.GetElapsedTime(_periodStartTimestamp) >= Period)
                (_periodStartTimestamp, _lineCount) = (time.GetTimestamp(), 0);
            suppressedCount = _suppressedCount;
            if (_lineCount == LinesPerPeriodMax)
            {
                _suppressedCount++;
                return false;
            }
            (_lineCount, _suppressedCount) = (_lineCount + 1, 0);
            return true;
        }
    }
}
