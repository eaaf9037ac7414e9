namespace RaftKv.Node.Transport;

/// <summary>Decides whether a connection to a peer, and its thread, is needed: either permanently, or from a message until an idle timeout.</summary>
/// <param name="idleTimeout">The idle timeout.</param>
/// <param name="clock">The clock.</param>
/// <param name="startThread">Starts the thread, which calls <see cref="OnThreadExited"/> once <see cref="HasIdleTimedOut"/> is true.</param>
internal sealed class ConnectionDemandTracker(TimeSpan idleTimeout, TimeProvider clock, Action startThread)
{
    private readonly Lock _lock = new();
    private volatile bool _isConnectionPermanent = true;
    private volatile bool _wasNeededSinceLastPoll;
    private volatile bool _isThreadRunning;
    private bool _isConnectingAllowed;
    private long _lastNeededAt;

    /// <summary>Whether the connection is no longer needed. Polled by the thread.</summary>
    public bool HasIdleTimedOut
    {
        get
        {
            if (_isConnectionPermanent || _wasNeededSinceLastPoll)
                (_wasNeededSinceLastPoll, _lastNeededAt) = (false, clock.GetTimestamp());
            return clock.GetElapsedTime(_lastNeededAt) >= idleTimeout;
        }
    }

    /// <summary>Allows connections to be opened. May be called repeatedly.</summary>
    /// <param name="isPermanent">Whether the connection stays open while idle.</param>
    public void AllowConnecting(bool isPermanent)
    {
        lock (_lock)
            (_isConnectingAllowed, _isConnectionPermanent) = (true, isPermanent);
        StartThreadIfNeeded();
    }

    /// <summary>Records that there is something to send. Thread-safe.</summary>
    public void MarkNeeded()
    {
        _wasNeededSinceLastPoll = true;
        // End writes the other flag and then reads this one. Without a full fence, each could miss the other's write.
        Interlocked.MemoryBarrier();
        if (!_isThreadRunning)
            StartThreadIfNeeded();
    }

    /// <summary>Called when the thread exits.</summary>
    public void OnThreadExited()
    {
        _isThreadRunning = false;
        StartThreadIfNeeded();
    }

    private void StartThreadIfNeeded()
    {
        lock (_lock)
        {
            if (!_isConnectingAllowed || _isThreadRunning || !(_isConnectionPermanent || _wasNeededSinceLastPoll))
                return;
            (_isThreadRunning, _lastNeededAt) = (true, clock.GetTimestamp());
        }
        startThread();
    }
}
