namespace RaftKv.Node.Workers;

/// <summary>
/// Batches committed entries on a follower while they arrive in quick succession and the state is not in use. Applying them one by one would wake a
/// thread and copy the same pages each time.
/// </summary>
/// <remarks>
/// Nothing is reordered. A request or a role change ends the delay immediately. There is no delay after a read or while a watch is open. So only the
/// first serializable read or watch event after a quiet period can be late, by at most <see cref="DelayMax"/>.
/// </remarks>
internal sealed class FollowerApplyBatcher : IDisposable
{
    /// <summary>The longest time that an entry waits.</summary>
    public static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(20);

    /// <summary>How long after a read entries are applied without delay.</summary>
    public static readonly TimeSpan NoDelayAfterReadPeriod = TimeSpan.FromMilliseconds(250);

    /// <summary>The batch size beyond which waiting gains nothing.</summary>
    public const int BatchBytesMax = 64 * 1024;

    private static readonly TimeSpan GapWithinBurstMax = DelayMax / 4;

    private readonly TimeProvider _clock;
    private readonly IApplyHints? _applyHints;
    private readonly Action _scheduleApply;
    private readonly ITimer _delayTimer;

    // 1 while the queue has work but no thread. The caller that resets it must schedule the queue.
    private int _isApplyDelayed;

    // Owned by the loop.
    private long? _entriesQueuedAt;
    private long? _stateLastReadAt;
    private long _batchBytes;
    private bool _isNewBatch;
    private bool _mayDelay;

    /// <summary>Creates the delay for a group's apply queue.</summary>
    /// <param name="clock">The clock.</param>
    /// <param name="applyHints">Null for a state machine that may be in use at any time. Its entries are never delayed.</param>
    /// <param name="scheduleApply">Schedules the queue when the delay ends.</param>
    public FollowerApplyBatcher(TimeProvider clock, IApplyHints? applyHints, Action scheduleApply)
    {
        (_clock, _applyHints, _scheduleApply) = (clock, applyHints, scheduleApply);
        _delayTimer = clock.CreateTimer(
            static batcher => ((FollowerApplyBatcher)batcher!).ApplyDelayedEntriesNow(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Records entries that the loop has queued. The loop then calls <see cref="TryClaimDueBatch"/>.</summary>
    /// <param name="bytes">Their size.</param>
    /// <param name="wasQueueIdle">Whether the queue was idle.</param>
    public void OnQueued(long bytes, bool wasQueueIdle)
    {
        if (wasQueueIdle)
        {
            (_isNewBatch, _batchBytes) = (true, 0);
            Volatile.Write(ref _isApplyDelayed, 1);
        }
        long now = _clock.GetTimestamp();
        if (_applyHints?.TakeObserved() != false)
            _stateLastReadAt = now;
        _mayDelay = !HappenedWithin(_stateLastReadAt, NoDelayAfterReadPeriod, now) && HappenedWithin(_entriesQueuedAt, GapWithinBurstMax, now);
        (_entriesQueuedAt, _batchBytes) = (now, _batchBytes + bytes);
    }

    /// <summary>Whether the queued entries are due. If so, the caller must schedule the queue. The loop calls it after each round.</summary>
    /// <param name="isNeededNow">Whether the member itself needs them applied.</param>
    public bool TryClaimDueBatch(bool isNeededNow)
    {
        bool isDue = isNeededNow || !_mayDelay || _batchBytes >= BatchBytesMax;
        if (_isNewBatch && !isDue)
            _delayTimer.Change(DelayMax, Timeout.InfiniteTimeSpan);
        _isNewBatch = false;
        return isDue && Interlocked.Exchange(ref _isApplyDelayed, 0) == 1;
    }

    /// <summary>Ends the delay, so that waiting entries are applied now. Thread-safe.</summary>
    public void ApplyDelayedEntriesNow()
    {
        if (Interlocked.Exchange(ref _isApplyDelayed, 0) == 1)
            _scheduleApply();
    }

    public void Dispose() => _delayTimer.Dispose();

    private bool HappenedWithin(long? since, TimeSpan duration, long now) =>
        since is { } startTimestamp && _clock.GetElapsedTime(startTimestamp, now) < duration;
}
