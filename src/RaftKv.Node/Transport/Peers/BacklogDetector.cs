namespace RaftKv.Node.Transport;

/// <summary>Tells whether a main connection is backed up, from the time that an echo takes behind its data. Thread-safe.</summary>
/// <remarks>
/// The sender's queue cannot show that, because the kernel and the network buffer megabytes. An echo is requested only beside urgent traffic, and
/// only after some bytes, so an idle connection has few.
/// </remarks>
internal sealed class BacklogDetector(TimeSpan electionTimeout)
{
    private const int BytesBetweenEchoesMin = 1024;

    // A long election timeout must not delay the renewals of short leases.
    private static readonly TimeSpan DelayCap = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly TimeSpan _delayMax = electionTimeout / 5 < DelayCap ? electionTimeout / 5 : DelayCap;
    private TimeSpan _requestedAt;
    private TimeSpan _lastEchoDelay;
    private long _bytesAtRequest;
    private bool _isAwaitingEcho;
    private bool _wasLastEchoLate;

    /// <summary>Returns whether the caller must request an echo now.</summary>
    /// <param name="totalBytes">All bytes that were queued for the connection so far.</param>
    /// <param name="now">The time, from any fixed origin.</param>
    public bool TryBeginEcho(long totalBytes, TimeSpan now)
    {
        lock (_lock)
        {
            if (_isAwaitingEcho || now - _requestedAt < _delayMax / 2 || (!_wasLastEchoLate && totalBytes - _bytesAtRequest < BytesBetweenEchoesMin))
                return false;
            (_isAwaitingEcho, _requestedAt, _bytesAtRequest) = (true, now, totalBytes);
            return true;
        }
    }

    public void OnEcho(TimeSpan now)
    {
        lock (_lock)
        {
            _lastEchoDelay = WaitAt(now);
            (_wasLastEchoLate, _isAwaitingEcho) = (_lastEchoDelay > _delayMax, false);
        }
    }

    public bool IsBackedUp(TimeSpan now)
    {
        lock (_lock)
            return _wasLastEchoLate || WaitAt(now) > _delayMax;
    }

    /// <summary>Returns the longer of the last echo's time and the wait for the next one. It is zero unless the connection is backed up.</summary>
    public TimeSpan DelayAt(TimeSpan now)
    {
        lock (_lock)
            return IsBackedUp(now) ? TimeSpan.FromTicks(Math.Max(_lastEchoDelay.Ticks, WaitAt(now).Ticks)) : TimeSpan.Zero;
    }

    private TimeSpan WaitAt(TimeSpan now) => _isAwaitingEcho ? now - _requestedAt : TimeSpan.Zero;
}
