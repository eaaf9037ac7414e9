namespace RaftKv.Node.Workers;

/// <summary>
/// Measures a leader's lease in real time. A paused process misses timer ticks while its followers' promises not to vote expire. The leader therefore
/// takes all ticks that are due by the clock before it checks its lease. Owned by the loop.
/// </summary>
internal sealed class LeaderLeaseClock(TimeProvider clock, TimeSpan tickInterval)
{
    private long _startedAt = clock.GetTimestamp();
    private long _ticksAlreadyReported;

    /// <summary>Resets the clock while this member is not the leader, because that time is not part of any lease.</summary>
    public void Restart() => (_startedAt, _ticksAlreadyReported) = (clock.GetTimestamp(), 0);

    /// <summary>Returns the number of ticks that have become due since the last call.</summary>
    public long TakeElapsedTicks()
    {
        long elapsedTicks = clock.GetElapsedTime(_startedAt).Ticks / tickInterval.Ticks;
        long dueTicks = elapsedTicks - _ticksAlreadyReported;
        _ticksAlreadyReported = elapsedTicks;
        return dueTicks;
    }
}
