namespace RaftKv.Coordination;

/// <summary>Creates item IDs that sort after those of all stored items, and after all earlier ones of this process.</summary>
/// <remarks>The store's revision orders the items of different producers, so they need no shared counter and never conflict.</remarks>
internal sealed class QueueItemIdGenerator(IKeyValueStore store)
{
    // Random steps keep the IDs of one revision far enough apart for a bisection to separate them quickly.
    private const long RandomIncrementMask = (1L << 44) - 1;

    private readonly Lock _lock = new();
    private UInt128 _lastPosition;

    /// <param name="revision">The revision of a linearizable read that has just returned.</param>
    /// <param name="dueAt">When the item was first due.</param>
    public string NextId(long revision, DateTimeOffset? dueAt)
    {
        long random = StoreEnvironment.NextRandom(store);
        lock (_lock)
        {
            _lastPosition = (ulong)revision > _lastPosition >> 64
                ? new UInt128((ulong)revision, (ulong)(random & long.MaxValue))
                : _lastPosition + 1 + (ulong)(random & RandomIncrementMask);
            return QueueItemIdCodec.Create(_lastPosition, dueAt);
        }
    }
}
