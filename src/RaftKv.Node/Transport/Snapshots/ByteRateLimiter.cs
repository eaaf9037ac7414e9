namespace RaftKv.Node.Transport;

/// <summary>Limits a byte rate. Several streams may share one instance.</summary>
internal sealed class ByteRateLimiter(long bytesPerSecond, TimeProvider clock)
{
    private readonly Lock _lock = new();

    // The timestamp at which all bytes granted so far are within the rate.
    private long _nextSendAllowedAt = clock.GetTimestamp();

    /// <summary>Reserves bytes, and returns how long to wait before sending them.</summary>
    public TimeSpan ReserveAndGetDelay(int bytes)
    {
        if (bytesPerSecond == 0)
            return TimeSpan.Zero;
        lock (_lock)
        {
            long now = clock.GetTimestamp();
            long sendTimestamp = Math.Max(_nextSendAllowedAt, now);
            _nextSendAllowedAt = sendTimestamp + (long)((double)bytes / bytesPerSecond * clock.TimestampFrequency);
            return clock.GetElapsedTime(now, sendTimestamp);
        }
    }
}
