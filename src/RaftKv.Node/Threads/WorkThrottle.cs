namespace RaftKv.Node.Threads;

/// <summary>
/// Throttles a job to about half of the time while CPU or disk is contended, so that writers keep their share. Contention is assumed if there is only
/// one processor, or if the job's steps are slow.
/// </summary>
/// <param name="time">The clock for measuring work and pauses.</param>
/// <param name="rest">Blocks for at least the given time.</param>
/// <param name="processors">How many processors the process may use.</param>
internal sealed class WorkThrottle(TimeProvider time, Action<TimeSpan> rest, int processors)
{
    // A step writes at most a few MiB. A disk that is not saturated finishes it within this time.
    private static readonly TimeSpan QuickStep = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RestMin = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan RestMax = TimeSpan.FromMilliseconds(20);

    private long _steppedAt = time.GetTimestamp();
    private long _progressAt = time.GetTimestamp();
    private TimeSpan _owed;

    /// <summary>The time since the last step or other progress.</summary>
    public TimeSpan Stalled => TimeSpan.FromTicks(Math.Max(0, time.GetElapsedTime(Volatile.Read(ref _progressAt)).Ticks));

    /// <summary>Records progress without pausing. Any thread may call it.</summary>
    /// <param name="inTransit">For how long the progress is assumed to continue.</param>
    public void Progress(TimeSpan inTransit = default) =>
        Volatile.Write(ref _progressAt, time.GetTimestamp() + (long)(inTransit.TotalSeconds * time.TimestampFrequency));

    public void Step()
    {
        long now = time.GetTimestamp();
        _owed += Limited(time.GetElapsedTime(_steppedAt, now) - (processors > 1 ? QuickStep : TimeSpan.Zero));
        if (_owed >= RestMin)
        {
            // Timers can be coarse (15.6 ms on Windows). Time that is overslept is deducted from the next pause.
            rest(Limited(_owed));
            long rested = time.GetTimestamp();
            _owed = -Limited(time.GetElapsedTime(now, rested) - Limited(_owed));
            now = rested;
        }
        _steppedAt = now;
        Progress();
    }

    private static TimeSpan Limited(TimeSpan length) => TimeSpan.FromTicks(Math.Clamp(length.Ticks, 0, RestMax.Ticks));
}
