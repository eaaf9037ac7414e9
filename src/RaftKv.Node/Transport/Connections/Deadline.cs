namespace RaftKv.Node.Transport;

/// <summary>Closes a connection when a timeout expires. A blocked call then fails with the given reason.</summary>
internal sealed class Deadline : IDisposable
{
    private readonly TimeSpan _patience;
    private readonly ITimer _timer;

    /// <summary>Creates a deadline that is not running yet.</summary>
    public Deadline(TimeProvider time, Connection connection, TimeSpan patience, string reason)
    {
        _patience = patience;
        _timer = time.CreateTimer(_ => connection.Close(reason), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether the timer is running.</summary>
    public bool IsRunning { get; private set; }

    /// <summary>Starts or restarts the full timeout.</summary>
    /// <returns>This instance.</returns>
    public Deadline Start()
    {
        IsRunning = true;
        _timer.Change(_patience, Timeout.InfiniteTimeSpan);
        return this;
    }

    public void Stop()
    {
        IsRunning = false;
        _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public void Dispose() => _timer.Dispose();
}
