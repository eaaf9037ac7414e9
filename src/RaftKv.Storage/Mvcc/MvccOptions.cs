namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Memory and disk options of a store. The page size is fixed when the file is created. You can change the other options at each open.
/// </summary>
public sealed class MvccOptions
{
    /// <summary>The page size of a new store, in bytes: a power of two from 1024 to 32768; default 4096.</summary>
    /// <remarks>Larger pages hold longer keys inline and scan faster, but small random writes copy and write more bytes.</remarks>
    public int PageSizeBytes { get; init; } = 4096;

    /// <summary>
    /// The size of the page cache, in bytes of native memory. Default 256 MiB; at least 1 MiB. The cache always holds at least 320 pages.
    /// </summary>
    /// <remarks>
    /// The cache never exceeds this size. If all of it is in use, an operation waits, and fails with <see cref="StorageBusyException"/> after 30 s.
    /// Write buffers take about 3 MiB more. Each page that was written since the last few checkpoints takes about 50 bytes more. If the cache is too
    /// small, pages are read repeatedly, and large batches are written twice. No size of store or batch needs a larger cache.
    /// </remarks>
    public long CacheBytes { get; init; } = 256L << 20;

    /// <summary>The amount of work to replay after a crash at which a checkpoint becomes due, in bytes; default 64 MiB.</summary>
    /// <remarks>
    /// The amount is the size of the written keys and values, plus a quarter of the size of each page that a replay would have to read. Random
    /// overwrites of small values therefore count several times their size. With the default, a replay takes a few tenths of a second. Writes
    /// continue during a checkpoint. If they add 1.5 times this amount, they are throttled to this amount per second. A smaller value rewrites the
    /// same pages more often, and a larger value slows down recovery.
    /// </remarks>
    public long CheckpointBytes { get; init; } = 64L << 20;

    /// <summary>
    /// While the leaf pages total at most this many bytes, each put updates its leaf directly. Default null, for five eighths of
    /// <see cref="CacheBytes"/>, which is the limit for dirty pages.
    /// </summary>
    /// <remarks>
    /// In a larger store of format 4, overwrites are buffered outside their leaves, for up to a quarter of the keys, and merged in batches. This more
    /// than halves the bytes written per put, but an uncached range read needs more pages. If the value is too small, reads pay that cost needlessly.
    /// If it is too large, each put writes a whole page.
    /// </remarks>
    public long? SettledBytesMax { get; init; }

    /// <summary>
    /// File space in bytes that is reserved for deletions, compaction, shrinking and checkpoints, so that you can recover from a full disk. Default 4
    /// MiB; 0 for none. A small store reserves only a little more than twice its size.
    /// </summary>
    /// <remarks>
    /// With a reserve, the file grows in advance, by a sixteenth at a time. A change is rejected immediately if there would be no space to checkpoint
    /// it. Without a reserve, the checkpoint fails instead, and can be retried. The reserve must hold the pages copied by the deletions between two
    /// checkpoints, and by one step of <see cref="MvccStore.Tidy"/>. If it is too small, deletions fail on a full disk unless you delete less between
    /// checkpoints.
    /// </remarks>
    public long ReserveBytes { get; init; } = ReserveBytesDefault;

    /// <summary>
    /// Whether background threads write pages between checkpoints, and shrink the file when the store is idle. This keeps batches from waiting for a
    /// busy disk. Default false, so the store does no background work.
    /// </summary>
    /// <remarks>
    /// Under load, the file has as many free pages as are replaced between two checkpoints, which can double its size. After one second with few
    /// writes, the store releases them, using its own checkpoints. This starts after the first call to <see cref="MvccStore.Tidy"/>.
    /// </remarks>
    public bool WritesAhead { get; init; }

    /// <summary>Whether the changes at the compacted revision are swept too. Only a watch from that revision needs them.</summary>
    internal bool SweepsCompactedRevision { get; init; }

    /// <summary>How long the store must be nearly idle before it releases the free pages that it needs only under load.</summary>
    internal int IdleBeforeShrinkMilliseconds { get; init; } = 1000;

    /// <summary>The smallest valid <see cref="CacheBytes"/>. The simulator lowers it, so that a small store exceeds its cache.</summary>
    internal long CacheBytesMin { get; init; } = 1 << 20;

    internal const long ReserveBytesDefault = 4L << 20;

    /// <summary>The size of the dirty pages at which a checkpoint is due.</summary>
    internal long CheckpointDirtyBytesThreshold => CacheBytes / 8 * 5;

    /// <summary>The number of pages written ahead at which a checkpoint is due, because their checksums take memory until then.</summary>
    internal long CheckpointWrittenPagesThreshold => Math.Max(32 << 10, CacheBytes / 2048);

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfNegative(ReserveBytes);
        if (PageSizeBytes is < Pages.PageFile.PageSizeMin or > Pages.PageFile.PageSizeMax || !int.IsPow2(PageSizeBytes))
            throw new ArgumentOutOfRangeException(nameof(PageSizeBytes), PageSizeBytes, "The page size must be a power of two from 1024 to 32768.");
        ArgumentOutOfRangeException.ThrowIfLessThan(CacheBytes, CacheBytesMin);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(CheckpointBytes);
        ArgumentOutOfRangeException.ThrowIfNegative(SettledBytesMax ?? 0, nameof(SettledBytesMax));
    }
}
