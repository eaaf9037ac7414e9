using System.Numerics;
using RaftKv.Raft;

namespace RaftKv.Node.Limits;

/// <summary>
/// Tracks the entries that the cores of all groups hold in memory, and sets each group's limits. Only the loop assigns limits, and any thread may
/// read the totals.
/// </summary>
/// <remarks>
/// Half of the budget is shared on demand. A group may take at most half of what other groups have left, so several stuck groups still leave some
/// free. The other half is divided equally, and guarantees that each group can keep entries for its followers and apply a page of at least one entry.
/// </remarks>
/// <param name="cachedBytesMax">The limit for entries that are already on disk.</param>
/// <param name="unwrittenBytesMax">The limit for entries that are not yet on disk.</param>
/// <param name="batchBytesMax">The most bytes that a core accepts at a time. It accepts that many as long as any memory is left.</param>
internal sealed class EntryMemoryLimiter(long cachedBytesMax, long unwrittenBytesMax, long batchBytesMax)
{
    // Kept small, because every garbage collection copies the entries in memory: with 32 MiB, a busy node's pauses were eight times as long as with 1
    // MiB. A follower that is further behind is served from the log files, which are then still in the page cache.
    private const long InMemoryLogWindowBytesMax = 1024 * 1024;

    // A group can hold twice its apply limit: the pages being applied, and as many bytes again that wait to be applied, in addition to its window.
    private const int ApplyMemoryFactor = 2;

    // The apply limit of a group that has the host to itself.
    private readonly long _singleGroupApplyBytesMax = Math.Min(8 * 1024 * 1024, cachedBytesMax / 4 / ApplyMemoryFactor);
    private readonly long _usageStepBytes = 1L << BitOperations.Log2((ulong)(unwrittenBytesMax / 64));
    private readonly MemoryQuota _cachedEntriesQuota = new(cachedBytesMax);
    private readonly MemoryQuota _unwrittenEntriesQuota = new(unwrittenBytesMax);
    private int _groupCount;

    /// <summary>The limit for entries that are already on disk, in bytes.</summary>
    public long CachedBytesMax => _cachedEntriesQuota.BytesMax;

    /// <summary>The memory used by entries that are already on disk, in bytes.</summary>
    public long CachedBytes => _cachedEntriesQuota.UsedBytes;

    /// <summary>The limit for entries that are not yet on disk, in bytes.</summary>
    public long UnwrittenBytesMax => _unwrittenEntriesQuota.BytesMax;

    /// <summary>The bytes of entries that are not yet on disk.</summary>
    public long UnwrittenBytes => _unwrittenEntriesQuota.UsedBytes;

    /// <summary>Whether the disk's backlog is so large that no group accepts entries.</summary>
    public bool IsWriteBacklogFull => UnwrittenBytes >= SingleGroupUnwrittenBytesMax;

    /// <summary>The unwritten bytes at which a sole group stops accepting entries.</summary>
    public long SingleGroupUnwrittenBytesMax => UnwrittenBytesMax - batchBytesMax;

    /// <summary>Whether any of the on-demand half is left.</summary>
    public bool HasSharedCacheCapacity => CachedBytes < cachedBytesMax / 2;

    public void OnGroupAdded() => Interlocked.Increment(ref _groupCount);

    public void OnGroupRemoved() => Interlocked.Decrement(ref _groupCount);

    /// <summary>Returns a group's current limits.</summary>
    /// <param name="usage">The group's current usage.</param>
    public EntryLimits LimitsFor(in GroupMemoryUsage usage)
    {
        int groupCount = Math.Max(1, Volatile.Read(ref _groupCount));
        long windowBytes = cachedBytesMax / 4 / groupCount;
        long minApplyBytes = Math.Max(1, cachedBytesMax / 4 / ApplyMemoryFactor / groupCount);
        long freeBytes = cachedBytesMax / 2 - RoundUp(CachedBytes - usage.CachedBytes);
        long unwrittenBytesAllowed = SingleGroupUnwrittenBytesMax - RoundUp(UnwrittenBytes - usage.UnwrittenBytes);
        return new EntryLimits(
            Math.Min(InMemoryLogWindowBytesMax, windowBytes),
            Math.Clamp(freeBytes / 2 / ApplyMemoryFactor, minApplyBytes, Math.Max(minApplyBytes, _singleGroupApplyBytesMax)),
            Math.Max(0, groupCount == 1 ? unwrittenBytesAllowed : unwrittenBytesAllowed / 2));
    }

    /// <summary>Whether a group's limit is lower than it would be without other groups.</summary>
    public bool IsApplyLimitReduced(in EntryLimits limits) => limits.ApplyBytes < _singleGroupApplyBytesMax;

    /// <summary>Updates a group's usage.</summary>
    public void UpdateUsage(ref GroupMemoryUsage recordedUsage, in GroupMemoryUsage currentUsage)
    {
        if (currentUsage.CachedBytes != recordedUsage.CachedBytes)
            _cachedEntriesQuota.ReserveIgnoringLimit(currentUsage.CachedBytes - recordedUsage.CachedBytes);
        if (currentUsage.UnwrittenBytes != recordedUsage.UnwrittenBytes)
            _unwrittenEntriesQuota.ReserveIgnoringLimit(currentUsage.UnwrittenBytes - recordedUsage.UnwrittenBytes);
        recordedUsage = currentUsage;
    }

    // Otherwise every entry of any group would change the limits of all.
    private long RoundUp(long bytesOfOtherGroups) => (bytesOfOtherGroups + _usageStepBytes - 1) & -_usageStepBytes;
}
