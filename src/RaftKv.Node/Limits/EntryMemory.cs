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
/// <param name="heldBytesMax">The limit for entries that are already on disk.</param>
/// <param name="unwrittenBytesMax">The limit for entries that are not yet on disk.</param>
/// <param name="pieceBytesMax">The most bytes that a core accepts at a time. It accepts that many as long as any memory is left.</param>
internal sealed class EntryMemory(long heldBytesMax, long unwrittenBytesMax, long pieceBytesMax)
{
    // Kept small, because every garbage collection copies the entries in memory: with 32 MiB, a busy node's pauses were eight times as long as with 1
    // MiB. A follower that is further behind is served from the log files, which are then still in the page cache.
    private const long WindowBytesMax = 1024 * 1024;

    // A group can hold twice its apply limit: the pages being applied, and as many bytes again that wait to be applied, in addition to its window.
    private const int ApplyLimitFactor = 2;

    // The apply limit of a group that has the host to itself.
    private readonly long _applyBytesMax = Math.Min(8 * 1024 * 1024, heldBytesMax / 4 / ApplyLimitFactor);
    private readonly MemoryShare _held = new(heldBytesMax);
    private readonly MemoryShare _unwritten = new(unwrittenBytesMax);
    private int _groups;

    /// <summary>The limit for entries that are already on disk, in bytes.</summary>
    public long HeldBytesMax => _held.BytesMax;

    /// <summary>The memory used by entries that are already on disk, in bytes.</summary>
    public long Held => _held.Used;

    /// <summary>The limit for entries that are not yet on disk, in bytes.</summary>
    public long UnwrittenBytesMax => _unwritten.BytesMax;

    /// <summary>The bytes of entries that are not yet on disk.</summary>
    public long Unwritten => _unwritten.Used;

    /// <summary>Whether the disk's backlog is so large that no group accepts entries.</summary>
    public bool IsFull => Unwritten >= SoleGroupUnwrittenMax;

    /// <summary>The unwritten bytes at which a sole group stops accepting entries.</summary>
    public long SoleGroupUnwrittenMax => UnwrittenBytesMax - pieceBytesMax;

    /// <summary>Whether any of the on-demand half is left.</summary>
    public bool HasRoom => Held < heldBytesMax / 2;

    public void GroupJoined() => Interlocked.Increment(ref _groups);

    public void GroupLeft() => Interlocked.Decrement(ref _groups);

    /// <summary>Returns a group's current limits.</summary>
    /// <param name="usage">The group's current usage.</param>
    public EntryLimits LimitsFor(in GroupEntryUsage usage)
    {
        int groups = Math.Max(1, Volatile.Read(ref _groups));
        long window = heldBytesMax / 4 / groups;
        long minApplyBytes = Math.Max(1, heldBytesMax / 4 / ApplyLimitFactor / groups);
        long freeBytes = heldBytesMax / 2 - (Held - usage.Held);
        long unwritten = SoleGroupUnwrittenMax - (Unwritten - usage.Unwritten);
        return new EntryLimits(
            Math.Min(WindowBytesMax, window),
            Math.Clamp(freeBytes / 2 / ApplyLimitFactor, minApplyBytes, Math.Max(minApplyBytes, _applyBytesMax)),
            Math.Max(0, groups == 1 ? unwritten : unwritten / 2));
    }

    /// <summary>Whether a group's limit is lower than it would be without other groups.</summary>
    public bool IsReduced(in EntryLimits limits) => limits.ApplyBytes < _applyBytesMax;

    /// <summary>Updates a group's usage.</summary>
    public void Report(ref GroupEntryUsage usage, in GroupEntryUsage current)
    {
        if (current.Held != usage.Held)
            _held.Reserve(current.Held - usage.Held);
        if (current.Unwritten != usage.Unwritten)
            _unwritten.Reserve(current.Unwritten - usage.Unwritten);
        usage = current;
    }
}
