namespace RaftKv.Storage.Wal;

/// <summary>Settings of a <see cref="WriteAheadLog"/>.</summary>
public sealed class WalOptions
{
    /// <summary>Bytes reserved for each segment file.</summary>
    /// <value>Bytes; default 64 MiB; at least 64 KiB. A batch that needs more gets a segment of its own size.</value>
    /// <remarks>
    /// Each switch to a new segment costs three flushes, so small segments slow down appends. Large segments delay reclaiming space, and make opening
    /// slower. You can change the value for an existing log.
    /// </remarks>
    public long SegmentBytes { get; init; } = 64L << 20;

    /// <summary>The number of released segment files to keep for reuse.</summary>
    /// <value>Files; default 2; 0 deletes all. Reusing a file saves reserving space for a new one.</value>
    public int SpareSegmentsMax { get; init; } = 2;

    /// <summary>Whether a background thread prepares the next segment when the current one is half full.</summary>
    /// <value>
    /// Default true: switching segments delays an append by at most one flush. If false, the append that fills a segment prepares the next one, and
    /// the log starts no threads. Use false for deterministic simulations.
    /// </value>
    public bool PreparesAhead { get; init; } = true;

    /// <summary>
    /// Whether the append itself prepares the next segment, after it is durable. Tests use this to reach every step deterministically.
    /// </summary>
    internal bool PreparesSegmentsInline { get; init; }

    internal bool UsesBackgroundThreads => PreparesAhead && !PreparesSegmentsInline;

    /// <summary>The maximum size of the waiting batches that are combined into one write.</summary>
    /// <value>Bytes; default 8 MiB; a single batch may be larger.</value>
    /// <remarks>A smaller value causes more flushes under load. A larger value makes a caller wait longer for other callers' data.</remarks>
    public int WriteBytesMax { get; init; } = 8 << 20;

    /// <summary>Entries of at least this many bytes are compressed by <see cref="Codec"/> when that makes them an eighth shorter.</summary>
    /// <value>Bytes; default 4096; <see cref="int.MaxValue"/> compresses nothing.</value>
    /// <remarks>
    /// Compression runs on the caller's thread, and skips payloads that look random. A smaller value spends CPU time for little gain, and a larger
    /// value writes more bytes. Existing entries stay readable if you change it.
    /// </remarks>
    public int CompressionThresholdBytes { get; init; } = 4096;

    /// <summary>Compresses and restores payloads.</summary>
    /// <value>Default <see cref="Lz4BlockCodec"/>; another one must read and write the LZ4 block format too.</value>
    public IBlockCodec Codec { get; init; } = Lz4BlockCodec.Instance;

    /// <summary>Whether to open a damaged log with its intact records.</summary>
    /// <value>
    /// Default false: opening throws. If true, <see cref="WalRecoveryReport.Damage"/> reports what was lost, and reading a lost entry throws. If the
    /// entry's tag was lost too, it is <see cref="WriteAheadLog.UnknownTag"/>.
    /// </value>
    /// <remarks>
    /// Use it if you can fetch lost entries elsewhere and restore them with <see cref="WalBatch.AddRepair"/>. A group that lost its state may have
    /// forgotten a promise, such as a vote.
    /// </remarks>
    public bool KeepWhatFollowsDamage { get; init; }

    /// <summary>Whether closing writes its mark even if nothing was appended. A tool that refuses must leave the log as it found it.</summary>
    internal bool MarksCloseWithoutWrites { get; init; } = true;

    /// <summary>Identity given to a log that is created; ignored when it exists.</summary>
    /// <value>Default 0, which generates a random identity. A simulation sets it to be repeatable.</value>
    public long Identity { get; init; }

    /// <summary>Whether to open a log whose end is missing or unreadable. Nothing that is appended to such a log can be relied on.</summary>
    internal bool AcceptsUnknownEnd { get; private init; }

    /// <summary>Called before each segment is read at the opening.</summary>
    internal Action<WalProgress>? ReportProgress { get; private init; }

    /// <summary>The options for examining a log in an <see cref="Disk.OverlayDirectory"/>.</summary>
    internal static WalOptions ForScratchCopy(Action<WalProgress>? progress = null, bool acceptsUnknownEnd = false) => new()
    {
        SegmentBytes = 64 << 10,
        SpareSegmentsMax = 0,
        PreparesAhead = false,
        KeepWhatFollowsDamage = true,
        MarksCloseWithoutWrites = false,
        AcceptsUnknownEnd = acceptsUnknownEnd,
        ReportProgress = progress,
    };

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(SegmentBytes, 64 << 10);
        ArgumentOutOfRangeException.ThrowIfNegative(SpareSegmentsMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(WriteBytesMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(CompressionThresholdBytes);
        ArgumentNullException.ThrowIfNull(Codec);
    }
}
