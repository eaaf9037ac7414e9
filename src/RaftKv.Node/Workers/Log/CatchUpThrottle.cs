using RaftKv.Node.Threads;

namespace RaftKv.Node.Workers;

/// <summary>
/// Throttles a leader's log reads for lagging members, so that live writes keep most of the CPU and the disk. The rate has a configured minimum, and
/// is always several times the write rate, so that a lagging member does catch up.
/// </summary>
internal sealed class CatchUpThrottle(long bytesPerSecondMin, TimeProvider clock)
{
    /// <summary>The allowed read rate, as a multiple of the live write rate.</summary>
    public const int ReadToWriteRateRatio = 8;

    private static readonly TimeSpan WriteRateWindow = TimeSpan.FromSeconds(0.5);

    private readonly Lock _lock = new();
    private long _windowStart = clock.GetTimestamp();
    private long _bytesWrittenInWindow;
    private double _bytesWrittenPerSecond;

    // The timestamp at which all bytes granted so far are within the rate.
    private long _nextSendAllowedAt = clock.GetTimestamp();

    /// <summary>Records bytes that the log has written for any group.</summary>
    public void RecordWrite(long bytes)
    {
        lock (_lock)
            _bytesWrittenInWindow += bytes;
    }

    /// <summary>Accounts for bytes that were read, and returns how long to delay sending them.</summary>
    public TimeSpan ReserveAndGetDelay(long bytes)
    {
        if (bytesPerSecondMin == 0)
            return TimeSpan.Zero;
        lock (_lock)
        {
            long now = clock.GetTimestamp();
            UpdateWriteRate(now);
            double allowedBytesPerSecond = Math.Max(bytesPerSecondMin, ReadToWriteRateRatio * _bytesWrittenPerSecond);
            _nextSendAllowedAt = Math.Max(_nextSendAllowedAt, now) + (long)(bytes / allowedBytesPerSecond * clock.TimestampFrequency);
            return clock.GetElapsedTime(now, _nextSendAllowedAt);
        }
    }

    /// <summary>Waits for the delay that <see cref="ReserveAndGetDelay"/> returns.</summary>
    public ValueTask ThrottleAsync(long bytes)
    {
        TimeSpan delay = ReserveAndGetDelay(bytes);
        return delay > TimeSpan.Zero ? InterruptibleDelay.WaitAsync(delay, clock, CancellationToken.None) : ValueTask.CompletedTask;
    }

    private void UpdateWriteRate(long now)
    {
        TimeSpan elapsed = clock.GetElapsedTime(_windowStart, now);
        if (elapsed < WriteRateWindow)
            return;
        _bytesWrittenPerSecond = _bytesWrittenInWindow / elapsed.TotalSeconds;
        (_bytesWrittenInWindow, _windowStart) = (0, now);
    }
}
