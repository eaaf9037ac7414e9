namespace RaftKv.Node.Transport;

/// <summary>Closes a connection when a timeout expires. A blocked call then fails with the given reason.</summary>
internal sealed class ConnectionDeadlineTimer : IDisposable
{
    private readonly TimeSpan _timeout;
    private readonly ITimer _timer;

    /// <summary>Creates a deadline that is not running yet.</summary>
    public ConnectionDeadlineTimer(TimeProvider clock, PeerConnection connection, TimeSpan timeout, string closeReason)
    {
        _timeout = timeout;
        _timer = clock.CreateTimer(_ => connection.Close(closeReason), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether the timer is running.</summary>
    public bool IsRunning { get; private set; }

    /// <summary>Starts or restarts the full timeout.</summary>
    /// <returns>This instance.</returns>
    public ConnectionDeadlineTimer Start()
    {
        IsRunning = true;
        _timer.Change(_timeout, Timeout.InfiniteTimeSpan);
        return this;
    }

    public void Stop()
    {
        IsRunning = false;
        _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public void Dispose() => _timer.Dispose();
}
