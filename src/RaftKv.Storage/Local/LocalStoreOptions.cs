using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>The options of a <see cref="LocalStore"/>. You can change them at each open.</summary>
public sealed class LocalStoreOptions
{
    private const long CacheBytesMin = 1 << 20;

    /// <summary>
    /// The maximum size of the page cache, in bytes of native memory; at least 1 MiB. The default is a quarter of the memory that .NET may use in
    /// this process or its container, and at most 256 MiB.
    /// </summary>
    public long CacheBytes { get; init; } = Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4, CacheBytesMin, 256L << 20);

    /// <summary>
    /// The approximate space for replaced and deleted versions, in bytes. Default 16 MiB; 0 keeps no history. Beyond this size, the oldest revisions
    /// become unreadable. Open snapshots are not affected.
    /// </summary>
    public long HistoryBytesMax { get; init; } = 16L << 20;

    /// <summary>Whether a missing directory or store is created. Default true. If false, opening throws <see cref="StorageIoException"/>.</summary>
    public bool CreateIfMissing { get; init; } = true;

    /// <summary>
    /// Whether the store is opened without creating or changing any file, which also works on a read-only file system. Default false. If the store
    /// needs recovery after a crash, opening throws <see cref="StorageIoException"/>.
    /// </summary>
    public bool ReadOnly { get; init; }

    /// <summary>Whether the committing thread does all maintenance, so that the store starts no threads and a simulation is repeatable.</summary>
    internal bool RunsInline { get; init; }

    /// <summary>Twice the engine's default, which halves the system calls of a scan that misses the cache.</summary>
    internal int PageSizeBytes { get; init; } = 8192;

    internal long CheckpointBytes { get; init; } = 64L << 20;

    /// <summary>The size of the log's first segments, and of those that a closed store keeps.</summary>
    internal long SmallSegmentBytes { get; init; } = 128 << 10;

    /// <summary>The size to which the log's segments grow under sustained writes.</summary>
    internal long SegmentBytes { get; init; } = 8L << 20;

    /// <inheritdoc cref="WalOptions.Identity"/>
    internal long LogIdentity { get; init; }

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(CacheBytes, CacheBytesMin);
        ArgumentOutOfRangeException.ThrowIfNegative(HistoryBytesMax);
    }

    internal MvccOptions ToMvccOptions(long reserveBytes = MvccOptions.ReserveBytesDefault) => new()
    {
        CacheBytes = CacheBytes,
        PageSizeBytes = PageSizeBytes,
        CheckpointBytes = CheckpointBytes,
        ReserveBytes = ReadOnly ? 0 : reserveBytes,
        WritesAhead = !RunsInline && !ReadOnly,
        SweepsCompactedRevision = true,
        // Overwrites go directly to their leaves. Buffering them saves writes, but a scan then needs nearly twice as many pages.
        SettledBytesMax = long.MaxValue,
    };

    // A commit prepares the next segment itself, because it must know at once whether the disk has space for that segment.
    internal WalOptions ToWalOptions() => new()
    {
        SegmentBytes = SegmentBytesAfter(loggedBytes: 0),
        SpareSegmentsMax = 4,
        PreparesAhead = false,
        Identity = LogIdentity,
        KeepWhatFollowsDamage = true,     // LocalLogVerifier decides which damage matters
    };

    /// <summary>Segments grow with the bytes logged since the log was small, because each switch to a new segment costs three flushes.</summary>
    internal long SegmentBytesAfter(long loggedBytes) => Math.Min(SegmentBytes, (2 * loggedBytes / SmallSegmentBytes + 1) * SmallSegmentBytes);
}
