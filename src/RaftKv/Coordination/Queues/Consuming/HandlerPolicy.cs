namespace RaftKv.Coordination;

/// <summary>What a hosted handler adds to a plain consumer: its description, and the items that it does not take now. It is thread-safe.</summary>
/// <param name="time">The clock for timers.</param>
internal sealed class HandlerPolicy(TimeProvider time)
{
    /// <summary>How long an attempt without a timeout may run before it is reported.</summary>
    public static readonly TimeSpan OverdueAfter = TimeSpan.FromMinutes(15);

    // After this time, a handler takes an unreadable item again, because the replicas that could read the item may be gone.
    private static readonly TimeSpan SkipTime = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly HashSet<string> _skipped = [];
    private readonly Queue<(string Id, long Since)> _skipOrder = [];
    private volatile WaitEntry? _suspect;

    public required TakeOptions Options { get; init; }

    public required string Replica { get; init; }

    public required TimeSpan? Timeout { get; init; }

    /// <summary>Called with an item's ID when the item becomes a dead letter without a delivery.</summary>
    public required Action<string, AttemptRecord> DeadLettered { get; init; }

    /// <summary>Whether an item may have crashed a process. Such items run one at a time, so that a second crash does not affect the rest.</summary>
    public static bool IsSuspect(ReadyItem item) => item.Attempts?.Reason == AttemptRecord.Unfinished;

    public bool Accepts(ReadyItem item)
    {
        lock (_lock)
            return !_skipped.Contains(item.Id) && !(IsSuspect(item) && _suspect is { Gone.IsCompleted: false });
    }

    public void NoteClaim(ClaimedItem claimed) => _suspect = IsSuspect(claimed.Item) ? claimed.Claim : _suspect;

    /// <summary>Leaves an item to the other replicas for a while.</summary>
    public void Skip(string id)
    {
        lock (_lock)
        {
            _skipped.Add(id);
            _skipOrder.Enqueue((id, time.GetTimestamp()));
        }
    }

    /// <summary>Ends the skips whose time has passed, and returns the time until the next one ends.</summary>
    public TimeSpan? ExpireSkips()
    {
        lock (_lock)
        {
            while (_skipOrder.TryPeek(out (string Id, long Since) oldest))
            {
                if (SkipTime - time.GetElapsedTime(oldest.Since) is { Ticks: > 0 } left)
                    return left;
                _skipped.Remove(_skipOrder.Dequeue().Id);
            }
            return null;
        }
    }
}
