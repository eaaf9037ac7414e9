namespace RaftKv.Leases;

/// <summary>
/// The leases of expiring keys that may have no keys: new and inherited ones, and those that have lost a key. Without this, an overwritten or
/// deleted key would leave its lease behind for the whole time to live. Not thread-safe: the lease manager's lock guards it.
/// </summary>
internal sealed class UnusedLeaseTracker(LeaderLeaseTable table)
{
    // Only leases that were idle this long are removed. Writers renew a lease after each write, and must repeat a write whose lease was removed.
    private const long IdleMillisMin = 60_000;

    private readonly HashSet<long> _queuedLeaseIds = [];
    private readonly PriorityQueue<long, long> _leaseIdsByRemovableAt = new();

    /// <summary>Notes that a lease may have no keys. Other kinds of leases are ignored.</summary>
    public void AddCandidate(long leaseId)
    {
        if (table.Find(leaseId) is { ExpiresDuringDowntime: true } entry && _queuedLeaseIds.Add(leaseId))
            _leaseIdsByRemovableAt.Enqueue(leaseId, RemovableAtMillis(entry));
    }

    /// <summary>Removes and returns a lease that is idle at a local total time. Returns null if there is none.</summary>
    public LeaderLeaseEntry? TakeIdleLease(long now)
    {
        while (_leaseIdsByRemovableAt.TryPeek(out long leaseId, out long removableAt) && removableAt <= now)
        {
            _queuedLeaseIds.Remove(_leaseIdsByRemovableAt.Dequeue());
            if (table.Find(leaseId) is { } entry && RemovableAtMillis(entry) <= now)
                return entry;
            AddCandidate(leaseId);
        }
        return null;
    }

    private static long RemovableAtMillis(LeaderLeaseEntry entry) => entry.DeadlineLocalMillis - entry.TimeToLiveMillis + IdleMillisMin;
}
