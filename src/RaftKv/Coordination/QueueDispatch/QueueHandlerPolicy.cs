namespace RaftKv.Coordination;

/// <summary>What a hosted handler adds to a plain consumer: its description, and the items that it does not take now. It is thread-safe.</summary>
/// <param name="timeProvider">The clock for timers.</param>
internal sealed class QueueHandlerPolicy(TimeProvider timeProvider)
{
    /// <summary>How long an attempt without a timeout may run before it is reported.</summary>
    public static readonly TimeSpan AttemptOverdueThreshold = TimeSpan.FromMinutes(15);

    // When a replica leaves, the unreadable items are tried again, because nobody may be left who can read them. The replica gets time to restart.
    private static readonly TimeSpan RestartGracePeriod = TimeSpan.FromSeconds(30);

    // They are also tried this often, because the watch does not report consumers of earlier releases.
    private static readonly TimeSpan UnreadableItemSkipTimeMax = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly HashSet<string> _skippedItemIds = [];
    private WaitDeadline? _unreadableRetryDeadline;
    private volatile WaitQueueEntry? _crashSuspectClaim;

    public required TakeOptions Options { get; init; }

    public required string ReplicaName { get; init; }

    public required TimeSpan? AttemptTimeout { get; init; }

    /// <summary>For how long an item is delayed after the attempt with the given number has not finished.</summary>
    public required Func<int, TimeSpan> DelayAfterCrash { get; init; }

    public required IQueueDispatchObserver Observer { get; init; }

    public ClaimBatchWindow BatchWindow { get; } = new(timeProvider);

    /// <summary>Whether the store has rejected a claim with completions as too large. All later completions go alone.</summary>
    public bool ExceedsLimitsIfMerged { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public bool HoldsCrashSuspect => _crashSuspectClaim is { ReleasedTask.IsCompleted: false };

    /// <summary>Whether an item may have crashed a process. Such items run one at a time, so that a second crash does not affect the rest.</summary>
    public static bool MayHaveCausedCrash(ReadyQueueItem item) => item.Attempts?.Reason == DeliveryAttemptRecord.UnfinishedAttemptReason;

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
