namespace RaftKv.Node.Transport;

/// <summary>Measures the time in which this process could receive. It leaves out pauses, which show as missing ticks. Thread-safe.</summary>
internal sealed class ListeningClock(StampClock stamps, TimeSpan tickInterval, TimeSpan electionTimeout)
{
    // During a longer pause, a member of another cluster may have replaced a peer. Such a pause counts in full, so that all peers must greet again.
    private readonly TimeSpan _pauseMax = 10 * electionTimeout;
    private readonly Lock _lock = new();
    private long _lastTickStamp = stamps.Now;
    private TimeSpan _timeAtLastTick;

    public TimeSpan Now
    {
        get
        {
            lock (_lock)
            {
                TimeSpan sinceTick = stamps.AgeOf(_lastTickStamp);
                return _timeAtLastTick + (sinceTick > tickInterval && sinceTick <= _pauseMax ? tickInterval : sinceTick);
            }
        }
    }

    public bool IsWithin(TimeSpan? moment, TimeSpan duration) => Now - moment < duration;

    public void Tick()
    {
        lock (_lock)
        {
            _timeAtLastTick = Now;
            _lastTickStamp = stamps.Now;
        }
    }
}
