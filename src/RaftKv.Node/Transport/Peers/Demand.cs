namespace RaftKv.Node.Transport;

/// <summary>
/// Whether a connection to a peer, and the thread that keeps it, is needed: always, or from a message until there was none for a while.
/// </summary>
/// <param name="idleMax">That while.</param>
/// <param name="time">What it is measured by.</param>
/// <param name="start">Starts the thread, which calls <see cref="End"/> when it finds that <see cref="IsOver"/>.</param>
internal sealed class Demand(TimeSpan idleMax, TimeProvider time, Action start)
{
    private readonly Lock _lock = new();
    private volatile bool _isStanding = true;
    private volatile bool _isNoted;
    private volatile bool _isRunning;
    private bool _hasBegun;
    private long _neededAt;

    /// <summary>Asked by the thread, again and again.</summary>
    public bool IsOver
    {
        get
        {
            if (_isStanding || _isNoted)
                (_isNoted, _neededAt) = (false, time.GetTimestamp());
            return time.GetElapsedTime(_neededAt) >= idleMax;
        }
    }

    /// <summary>Connections may be opened from now on. May be called again.</summary>
    /// <param name="isStanding">Whether one is kept open while nothing is sent.</param>
    public void Begin(bool isStanding)
    {
        lock (_lock)
            (_hasBegun, _isStanding) = (true, isStanding);
        StartIfNeeded();
    }

    /// <summary>Something is to be sent. From any thread.</summary>
    public void Note()
    {
        _isNoted = true;
        // End writes the other flag and then reads this one. Without a full fence, each could miss the other's write.
        Interlocked.MemoryBarrier();
        if (!_isRunning)
            StartIfNeeded();
    }

    /// <summary>The thread ends.</summary>
    public void End()
    {
        _isRunning = false;
        StartIfNeeded();
    }

    private void StartIfNeeded()
    {
        lock (_lock)
        {
            if (!_hasBegun || _isRunning || !(_isStanding || _isNoted))
                return;
            (_isRunning, _neededAt) = (true, time.GetTimestamp());
        }
        start();
    }
}
