namespace RaftKv;

/// <summary>Allows a recurring message at most once per interval. It takes no lock, so any thread may call it.</summary>
internal sealed class LogRateLimiter(TimeSpan interval)
{
    private const long Never = long.MinValue;

    private long _acquiredAt = Never;

    /// <summary>Creates a limiter that allows its first message only after one interval.</summary>
    public static LogRateLimiter CreateDelayed(TimeSpan interval, TimeProvider clock) => new(interval) { _acquiredAt = clock.GetTimestamp() };

    /// <summary>Returns true if the caller may log now, and then starts the next interval. Only one of several concurrent callers succeeds.</summary>
    public bool TryAcquire(TimeProvider clock)
    {
        long acquiredAt = Volatile.Read(ref _acquiredAt);
        long now = clock.GetTimestamp();
        return (acquiredAt == Never || clock.GetElapsedTime(acquiredAt, now) >= interval)
            && Interlocked.CompareExchange(ref _acquiredAt, now, acquiredAt) == acquiredAt;
    }
}
