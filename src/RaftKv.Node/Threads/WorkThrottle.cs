namespace RaftKv.Node.Threads;

/// <summary>
/// Throttles a job to about half of the time while CPU or disk is contended, so that writers keep their share. Contention is assumed if there is only
/// one processor, or if the job's steps are slow.
/// </summary>
/// <param name="clock">The clock for measuring work and pauses.</param>
/// <param name="sleep">Blocks for at least the given time.</param>
/// <param name="processorCount">How many processors the process may use.</param>
internal sealed class WorkThrottle(TimeProvider clock, Action<TimeSpan> sleep, int processorCount)
{
    // A step writes at most a few MiB. A disk that is not saturated finishes it within this time.
    private static readonly TimeSpan UnthrottledStepDuration = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan SleepMin = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan SleepMax = TimeSpan.FromMilliseconds(20);

    private long _lastStepAt = clock.GetTimestamp();
    private long _lastProgressAt = clock.GetTimestamp();
    private TimeSpan _sleepTimeOwed;

    /// <summary>The time since the last step or other progress.</summary>
    public TimeSpan TimeSinceProgress => TimeSpan.FromTicks(Math.Max(0, clock.GetElapsedTime(Volatile.Read(ref _lastProgressAt)).Ticks));

    /// <summary>Records progress without pausing. Any thread may call it.</summary>
    /// <param name="assumedDuration">For how long the progress is assumed to continue.</param>
    public void RecordProgress(TimeSpan assumedDuration = default) =>
        Volatile.Write(ref _lastProgressAt, clock.GetTimestamp() + (long)(assumedDuration.TotalSeconds * clock.TimestampFrequency));

    public void ThrottleAfterStep()
    {
        long now = clock.GetTimestamp();
        _sleepTimeOwed += ClampToSleepMax(clock.GetElapsedTime(_lastStepAt, now) - (processorCount > 1 ? UnthrottledStepDuration : TimeSpan.Zero));
        if (_sleepTimeOwed >= SleepMin)
        {
            // Timers can be coarse (15.6 ms on Windows). Time that is overslept is deducted from the next pause.
            sleep(ClampToSleepMax(_sleepTimeOwed));
            long wokeAt = clock.GetTimestamp();
            _sleepTimeOwed = -ClampToSleepMax(clock.GetElapsedTime(now, wokeAt) - ClampToSleepMax(_sleepTimeOwed));
            now = wokeAt;
        }
        _lastStepAt = now;
        RecordProgress();
    }

    private static TimeSpan ClampToSleepMax(TimeSpan duration) => TimeSpan.FromTicks(Math.Clamp(duration.Ticks, 0, SleepMax.Ticks));
}
