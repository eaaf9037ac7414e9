namespace RaftKv.Node.Workers;

/// <summary>
/// Lets committed entries gather on a follower while they arrive in close succession and nobody there uses the state. Applied one by one, each would
/// wake a thread, and copy the same pages again.
/// </summary>
/// <remarks>
/// Nothing is reordered. A request or a change of role ends the delay at once. After a read, and while a watch is open, there is no delay. So only
/// the first serializable read or watch event after a quiet time can be later, by at most <see cref="DelayMax"/>.
/// </remarks>
internal sealed class ApplyDelay : IDisposable
{
    /// <summary>How long an entry waits at most.</summary>
    public static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(20);

    /// <summary>How long after a read nothing is delayed.</summary>
    public static readonly TimeSpan QuietTime = TimeSpan.FromMilliseconds(250);

    /// <summary>From this size on, a batch gains nothing by growing.</summary>
    public const int BytesMax = 64 * 1024;

    private static readonly TimeSpan Close = DelayMax / 4;

    private readonly TimeProvider _time;
    private readonly IApplyHints? _machine;
    private readonly Action _begin;
    private readonly ITimer _timer;

    // 1 while the queue has work and no thread. Whoever resets it finds one.
    private int _isHeld;

    // Owned by the loop.
    private long? _queuedAt;
    private long? _observedAt;
    private long _bytes;
    private bool _isNew;
    private bool _mayWait;

    /// <summary>Makes one for a group's queue.</summary>
    /// <param name="time">The clock.</param>
    /// <param name="machine">Null for a machine that may be in use at any time; its entries never wait.</param>
    /// <param name="begin">Finds a thread for the queue when the delay ends.</param>
    public ApplyDelay(TimeProvider time, IApplyHints? machine, Action begin)
    {
        (_time, _machine, _begin) = (time, machine, begin);
        _timer = time.CreateTimer(static delay => ((ApplyDelay)delay!).End(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Notes entries that the loop has queued. It calls <see cref="TakeDue"/> afterwards.</summary>
    /// <param name="bytes">Their size.</param>
    /// <param name="needsThread">Whether the queue was idle.</param>
    public void Queued(long bytes, bool needsThread)
    {
        if (needsThread)
        {
            (_isNew, _bytes) = (true, 0);
            Volatile.Write(ref _isHeld, 1);
        }
        long now = _time.GetTimestamp();
        if (_machine?.TakeObserved() != false)
            _observedAt = now;
        _mayWait = !IsWithin(_observedAt, QuietTime, now) && IsWithin(_queuedAt, Close, now);
        (_queuedAt, _bytes) = (now, _bytes + bytes);
    }

    /// <summary>Whether queued entries are due now. The caller must then find a thread for them. The loop calls it after each round.</summary>
    /// <param name="isAwaited">Whether the member itself needs them applied.</param>
    public bool TakeDue(bool isAwaited)
    {
        bool isDue = isAwaited || !_mayWait || _bytes >= BytesMax;
        if (_isNew && !isDue)
            _timer.Change(DelayMax, Timeout.InfiniteTimeSpan);
        _isNew = false;
        return isDue && Interlocked.Exchange(ref _isHeld, 0) == 1;
    }

    /// <summary>Has whatever waits applied now. From any thread.</summary>
    public void End()
    {
        if (Interlocked.Exchange(ref _isHeld, 0) == 1)
            _begin();
    }

    public void Dispose() => _timer.Dispose();

    private bool IsWithin(long? since, TimeSpan length, long now) => since is { } at && _time.GetElapsedTime(at, now) < length;
}
