namespace RaftKv.Backups;

/// <summary>
/// Makes a job rest about as long as it works while CPU or disk are scarce, so that writers keep their share. They are scarce if there is only one
/// processor, or if the job's steps are slow.
/// </summary>
/// <param name="time">Measures the work and the rest.</param>
/// <param name="rest">Blocks for at least the given time.</param>
/// <param name="processors">How many processors the process may use.</param>
internal sealed class BackupPace(TimeProvider time, Action<TimeSpan> rest, int processors)
{
    // A step writes at most a few MiB. A disk with capacity to spare does that within this time.
    private static readonly TimeSpan QuickStep = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RestMin = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan RestMax = TimeSpan.FromMilliseconds(20);

    private long _steppedAt = time.GetTimestamp();
    private TimeSpan _owed;

    /// <summary>The time since the last step.</summary>
    public TimeSpan Stalled => time.GetElapsedTime(Volatile.Read(ref _steppedAt));

    public void Step()
    {
        long now = time.GetTimestamp();
        _owed += Limited(time.GetElapsedTime(_steppedAt, now) - (processors > 1 ? QuickStep : TimeSpan.Zero));
        if (_owed >= RestMin)
        {
            // A timer may be coarse (15.6 ms on Windows). What a rest lasts too long is credited to the work that follows.
            rest(Limited(_owed));
            long rested = time.GetTimestamp();
            _owed = -Limited(time.GetElapsedTime(now, rested) - Limited(_owed));
            now = rested;
        }
        Volatile.Write(ref _steppedAt, now);
    }

    private static TimeSpan Limited(TimeSpan length) => TimeSpan.FromTicks(Math.Clamp(length.Ticks, 0, RestMax.Ticks));
}
