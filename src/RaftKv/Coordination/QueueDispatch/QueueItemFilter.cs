namespace RaftKv.Coordination;

/// <summary>The ready items that a dispatcher does not take now. It is thread-safe.</summary>
internal sealed class QueueItemFilter(TimeProvider timeProvider, QueueConsumerOptions options)
{
    // When a replica leaves, the unreadable items are tried again, because nobody may be left who can read them. The replica gets time to restart.
    private static readonly TimeSpan RestartGracePeriod = TimeSpan.FromSeconds(30);

    // They are also tried this often, because a watch that restarts can miss that a replica has left.
    private static readonly TimeSpan UnreadableItemSkipTimeMax = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly HashSet<string> _skippedItemIds = [];
    private WaitDeadline? _unreadableRetryDeadline;
    private volatile WaitQueueEntry? _crashSuspectClaim;

    public bool HoldsCrashSuspect => _crashSuspectClaim is { ReleasedTask.IsCompleted: false };

    /// <summary>Whether an item may have crashed a process. Such items run one at a time, so that a second crash does not affect the rest.</summary>
    public bool MayHaveCausedCrash(ReadyQueueItem item) =>
        item.Attempts is { Reason: DeliveryAttemptRecord.UnfinishedAttemptReason, Count: var count } && options.RunsAloneAfterCrash(count);

    public bool Accepts(ReadyQueueItem item)
    {
        lock (_lock)
            return !_skippedItemIds.Contains(item.Id) && !(MayHaveCausedCrash(item) && HoldsCrashSuspect);
    }

    public void TrackClaimIfCrashSuspect(ClaimedItem claimedItem) =>
        _crashSuspectClaim = MayHaveCausedCrash(claimedItem.Item) ? claimedItem.Claim : _crashSuspectClaim;

    /// <summary>Leaves an item to the other replicas for a while.</summary>
    public void SkipUnreadableItem(string id)
    {
        lock (_lock)
        {
            _skippedItemIds.Add(id);
            _unreadableRetryDeadline ??= new WaitDeadline(timeProvider, UnreadableItemSkipTimeMax);
        }
    }

    public void OnHandlerLeft()
    {
        lock (_lock)
            _unreadableRetryDeadline = _unreadableRetryDeadline?.Remaining > RestartGracePeriod
                ? new WaitDeadline(timeProvider, RestartGracePeriod)
                : _unreadableRetryDeadline;
    }

    /// <summary>Ends the skips if their time has passed. Otherwise returns the time until they end.</summary>
    public TimeSpan? ExpireUnreadableItemSkips()
    {
        lock (_lock)
        {
            if (_unreadableRetryDeadline?.Remaining is { Ticks: > 0 } remainingTime)
                return remainingTime;
            _skippedItemIds.Clear();
            _unreadableRetryDeadline = null;
            return null;
        }
    }
}
