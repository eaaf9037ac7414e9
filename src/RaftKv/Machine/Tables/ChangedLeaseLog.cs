using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// Remembers which stored leases the recent log entries have written or removed, so that a backup need not read the whole table. It holds only IDs,
/// and so reaches much further back than the <see cref="MetadataChangeJournal"/> that owns it.
/// </summary>
internal sealed class ChangedLeaseLog
{
    // 4 MiB.
    private const int ChangesMax = 1 << 18;

    private readonly Lock _lock = new();
    private readonly Queue<(long LogIndex, long LeaseId)> _changes = new();
    private MvccStore? _store;

    // Every change after this log entry is known. A dropped batch leaves surplus IDs, which do no harm.
    private long _gaplessAfterLogIndex;

    /// <summary>Forgets all changes, because those up to a log entry were not recorded.</summary>
    public void Restart(MvccStore store, long afterLogIndex)
    {
        lock (_lock)
        {
            _changes.Clear();
            (_store, _gaplessAfterLogIndex) = (store, afterLogIndex);
        }
    }

    public void Add(long logIndex, long leaseId)
    {
        lock (_lock)
        {
            if (_changes.Count == ChangesMax)
                _gaplessAfterLogIndex = Math.Max(_gaplessAfterLogIndex, _changes.Dequeue().LogIndex);
            _changes.Enqueue((logIndex, leaseId));
        }
    }

    /// <summary>The leases that changed after one log entry and up to another, in the order of their IDs; null if some are not known.</summary>
    public long[]? TryListChangedLeases(MvccStore store, long afterLogIndex, long lastLogIndex)
    {
        long[] leaseIds;
        lock (_lock)
        {
            if (_store != store || _gaplessAfterLogIndex > afterLogIndex || afterLogIndex > lastLogIndex)
                return null;
            leaseIds = [.. from change in _changes where change.LogIndex > afterLogIndex && change.LogIndex <= lastLogIndex select change.LeaseId];
        }
        return [.. leaseIds.Distinct().Order()];
    }
}
