namespace RaftKv.Coordination;

/// <summary>Creates item IDs that sort after those of all stored items, and after all earlier ones of this process.</summary>
/// <remarks>An item is committed after the revision in its ID. So a reader that goes by IDs knows when it has seen all earlier commits.</remarks>
internal sealed class QueueItemIdGenerator(IKeyValueStore store)
{
    // Random steps keep the IDs of one revision far enough apart for a bisection to separate them quickly.
    private const long RandomIncrementMask = (1L << 44) - 1;

    private const int RecentRevisionsMax = 1024;

    private readonly Lock _lock = new();

    // A decorator may route to stores with unrelated revisions. Behind one, an ID therefore follows only the earlier IDs of its own revision.
    private readonly Dictionary<long, UInt128> _lastPositionByRevision = [];
    private readonly Queue<long> _recentRevisions = [];
    private UInt128 _lastPosition;

    /// <param name="revision">The revision of a linearizable read that has just returned.</param>
    /// <param name="dueAt">When the item was first due.</param>
    public string NextId(long revision, DateTimeOffset? dueAt)
    {
        long random = StoreEnvironment.NextRandom(store);
        lock (_lock)
        {
            bool isDecorated = StoreEnvironment.IsDecorated(store);
            if (isDecorated && !_lastPositionByRevision.TryGetValue(revision, out _lastPosition))
                _recentRevisions.Enqueue(revision);
            _lastPosition = (ulong)revision > _lastPosition >> 64
                ? new UInt128((ulong)revision, (ulong)(random & long.MaxValue))
                : _lastPosition + 1 + (ulong)(random & RandomIncrementMask);
            if (isDecorated)
                _lastPositionByRevision[revision] = _lastPosition;
            if (_recentRevisions.Count > RecentRevisionsMax)
                _lastPositionByRevision.Remove(_recentRevisions.Dequeue());
            return QueueItemIdCodec.Create(_lastPosition, dueAt);
        }
    }
}
