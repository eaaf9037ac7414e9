using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>
/// Throttles and deduplicates one group's log reads for lagging members. A repeated request is covered by the read in flight. If each heartbeat
/// caused a new read, the throttling delay would grow without bound.
/// </summary>
internal sealed class CatchUpReadTracker(CatchUpThrottle throttle)
{
    private readonly Lock _lock = new();
    private readonly HashSet<LogIndex> _inFlightStartIndexes = [];

    /// <summary>Returns false if a read from the same index is already in flight.</summary>
    public bool TryBeginRead(LogIndex startIndex)
    {
        lock (_lock)
            return _inFlightStartIndexes.Add(startIndex);
    }

    /// <summary>Completes when the throttle allows the entries to be sent.</summary>
    public async ValueTask ThrottleAndEndReadAsync(LogIndex startIndex, long bytes)
    {
        await throttle.ThrottleAsync(bytes).OnExecutor();
        lock (_lock)
            _inFlightStartIndexes.Remove(startIndex);
    }
}
