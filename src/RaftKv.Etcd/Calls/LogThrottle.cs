namespace RaftKv.Etcd.Calls;

/// <summary>Limits a log message to ten lines in ten seconds. Under overload every request is slow, and a line for each adds to the load.</summary>
internal sealed class LogThrottle(TimeProvider time)
{
    private const int LinesMax = 10;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private long _periodStart;
    private int _lines;
    private long _suppressed;

    /// <summary>Whether the message may be logged now.</summary>
    /// <param name="suppressed">The number of messages suppressed since the last logged one.</param>
    public bool ShouldLog(out long suppressed)
    {
        lock (_lock)
        {
            if (_lines == 0 || time.GetElapsedTime(_periodStart) >= Period)
                (_periodStart, _lines) = (time.GetTimestamp(), 0);
            suppressed = _suppressed;
            if (_lines == LinesMax)
            {
                _suppressed++;
                return false;
            }
            (_lines, _suppressed) = (_lines + 1, 0);
            return true;
        }
    }
}
