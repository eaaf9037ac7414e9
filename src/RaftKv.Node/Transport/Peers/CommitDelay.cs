using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// Lets a message that only tells a peer the commit index wait for the next message to it, while messages follow each other closely. Sent alone
/// it would cost a system call here and wake a thread there, for each write.
/// </summary>
/// <remarks>
/// Nothing is dropped or reordered, and the protocol bears any delay. A peer that forwards writes or reads has callers who wait for the commit
/// index, so it is told at once. What the others show to watches and serializable reads is at most <see cref="DelayMax"/> later.
/// </remarks>
internal sealed class CommitDelay : IDisposable
{
    /// <summary>How long a commit index waits when no message follows after all.</summary>
    public static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(5);

    /// <summary>So many in a row must have been followed closely before one waits, so that few wait in vain.</summary>
    public const int StreakMin = 8;

    private static readonly TimeSpan Close = DelayMax / 2;
    private static readonly TimeSpan ForwardingTime = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly TimeProvider _time;
    private readonly ITimer _timer;

    // When the last message was queued, if it told only the commit index.
    private long? _toldAt;
    private long? _forwardedAt;
    private int _streak;

    /// <summary>Makes one for the messages to one peer.</summary>
    /// <param name="time">The clock.</param>
    /// <param name="send">Sends what waits, if anything still does.</param>
    public CommitDelay(TimeProvider time, Action send)
    {
        _time = time;
        _timer = time.CreateTimer(static send => ((Action)send!)(), send, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Notes a message that was just queued; whether it may wait for the next one.</summary>
    public bool Delays(Message message)
    {
        lock (_lock)
        {
            long now = _time.GetTimestamp();
            long? before = _toldAt;
            if (before is { } told)
                _streak = _time.GetElapsedTime(told, now) <= Close ? Math.Min(_streak + 1, StreakMin) : 0;
            if (message is ProposeResponse or ReadIndexResponse)
                _forwardedAt = now;
            _toldAt = message is Heartbeat { Round: 0, Quiesce: false } ? now : null;
            // Never two in a row: the second would put the timer of the first off.
            if (_toldAt is null || before is not null || _streak < StreakMin)
                return false;
            if (_forwardedAt is { } forwarded && _time.GetElapsedTime(forwarded, now) < ForwardingTime)
                return false;
            return _timer.Change(DelayMax, Timeout.InfiniteTimeSpan);
        }
    }

    public void Dispose() => _timer.Dispose();
}
