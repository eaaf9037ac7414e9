using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>The options of a <see cref="LocalStore"/>. You can change them at each open.</summary>
public sealed class LocalStoreOptions
{
    /// <summary>The maximum size of the page cache, in bytes of native memory. Default 256 MiB; at least 1 MiB.</summary>
    public long CacheBytes { get; init; } = 256L << 20;

    /// <summary>
    /// The approximate space for replaced and deleted versions, in bytes. Default 16 MiB; 0 keeps no history. Beyond this size, the oldest revisions
    /// become unreadable. Open snapshots are not affected.
    /// </summary>
    public long HistoryBytesMax { get; init; } = 16L << 20;

    /// <summary>Whether the committing thread does all maintenance, so that the store starts no threads and a simulation is repeatable.</summary>
    internal bool RunsInline { get; init; }

    /// <summary>Twice the engine's default, which halves the system calls of a scan that misses the cache.</summary>
    internal int PageSizeBytes { get; init; } = 8192;

    internal long CheckpointBytes { get; init; } = 64L << 20;

    internal long SegmentBytes { get; init; } = 8L << 20;

    /// <inheritdoc cref="WalOptions.Identity"/>
    internal long LogIdentity { get; init; }

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(CacheBytes, 1 << 20);
        ArgumentOutOfRangeException.ThrowIfNegative(HistoryBytesMax);
    }

    internal MvccOptions ToMvccOptions(long reserveBytes = MvccOptions.ReserveBytesDefault) => new()
    {
        CacheBytes = CacheBytes,
        PageSizeBytes = PageSizeBytes,
        CheckpointBytes = CheckpointBytes,
        ReserveBytes = reserveBytes,
        WritesAhead = !RunsInline,
        // Overwrites go directly to their leaves. Buffering them saves writes, but a scan then needs nearly twice as many pages.
        SettledBytesMax = long.MaxValue,
    };

    // A commit prepares the next segment itself, because it must know at once whether the disk has space for that segment.
    internal WalOptions ToWalOptions() => new() { SegmentBytes = SegmentBytes, SpareSegmentsMax = 4, PreparesAhead = false, Identity = LogIdentity };
}
