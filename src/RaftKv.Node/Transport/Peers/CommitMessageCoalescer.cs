using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// While messages to a peer are frequent, delays a message that carries only the commit index, and sends it with the next message. Sending it alone
/// would cost a system call here and a thread wakeup on the peer, for every write.
/// </summary>
/// <remarks>
/// Nothing is dropped or reordered, and Raft tolerates any delay. A peer that forwards writes or reads has callers that wait for the commit index, so
/// it is notified immediately. On other peers, watches and serializable reads are late by at most <see cref="DelayMax"/>.
/// </remarks>
internal sealed class CommitMessageCoalescer : IDisposable
{
    /// <summary>How long a commit index waits if no other message follows.</summary>
    public static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// Delaying starts after this many commit messages in a row were closely followed by another message. Few delays then run to the timeout.
    /// </summary>
    public const int QuickFollowUpsBeforeDelaying = 8;

    private static readonly TimeSpan FollowUpWindow = DelayMax / 2;
    private static readonly TimeSpan NoDelayAfterForwardingPeriod = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly TimeProvider _clock;
    private readonly ITimer _flushTimer;

    // When the last message was queued, if it carried only the commit index.
    private long? _commitOnlyMessageQueuedAt;
    private long? _peerLastForwardedAt;
    private int _quickFollowUpCount;

    /// <summary>Creates the delay for one peer.</summary>
    /// <param name="clock">The clock.</param>
    /// <param name="flushDelayedMessages">Sends any messages that are still waiting.</param>
    public CommitMessageCoalescer(TimeProvider clock, Action flushDelayedMessages)
    {
        _clock = clock;
        _flushTimer = clock.CreateTimer(
            static flushDelayedMessages => ((Action)flushDelayedMessages!)(), flushDelayedMessages, Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan);
    }

    /// <summary>Records a message that was just queued, and returns whether it may wait for the next one.</summary>
    public bool ShouldDelay(Message message)
    {
        lock (_lock)
        {
            long now = _clock.GetTimestamp();
            long? previousCommitQueuedAt = _commitOnlyMessageQueuedAt;
            if (previousCommitQueuedAt is { } queuedAt)
            {
                _quickFollowUpCount = _clock.GetElapsedTime(queuedAt, now) <= FollowUpWindow
                    ? Math.Min(_quickFollowUpCount + 1, QuickFollowUpsBeforeDelaying)
                    : 0;
            }
            if (message is ProposeResponse or ReadIndexResponse or DurabilityReport)
                _peerLastForwardedAt = now;
            _commitOnlyMessageQueuedAt = message is Heartbeat { Round: 0, Quiesce: false } ? now : null;
            // Never delay two in a row, because the second would postpone the timer of the first.
            if (_commitOnlyMessageQueuedAt is null || previousCommitQueuedAt is not null || _quickFollowUpCount < QuickFollowUpsBeforeDelaying)
                return false;
            if (_peerLastForwardedAt is { } peerLastForwardedAt && _clock.GetElapsedTime(peerLastForwardedAt, now) < NoDelayAfterForwardingPeriod)
                return false;
            return _flushTimer.Change(DelayMax, Timeout.InfiniteTimeSpan);
        }
    }

    public void Dispose() => _flushTimer.Dispose();
}
