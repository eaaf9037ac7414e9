namespace RaftKv.Watch;

/// <summary>Options for a watch: where it starts and which events it delivers.</summary>
public sealed class WatchOptions
{
    internal static WatchOptions Default { get; } = new();

    /// <summary>The first revision to deliver. The watch replays past revisions from the history, and waits for future ones.</summary>
    /// <value>Default 0, which starts after this member's revision at the time of the call.</value>
    public long FromRevision { get; init; }

    /// <summary>Whether to omit put events.</summary>
    /// <value>Default false.</value>
    public bool ExcludePuts { get; init; }

    /// <summary>Whether to omit delete events.</summary>
    /// <value>Default false.</value>
    public bool ExcludeDeletes { get; init; }

    /// <summary>Whether each event includes the previous key-value pair.</summary>
    /// <value>Default false, which saves one read per event.</value>
    public bool IncludePrevious { get; init; }

    /// <summary>Whether to deliver empty batches that report progress when the store changes outside the watched range.</summary>
    /// <value>Default false. If true, <see cref="WatchBatch.Revision"/> keeps up with the store's revision.</value>
    public bool ReportsProgress { get; init; }

    /// <summary>
    /// Whether the watch ends with <see cref="RaftKvError.NoLeader"/> when its member or client has reached no leader for the request timeout.
    /// </summary>
    /// <value>Default false: a watch that is cut off from the cluster delivers nothing until it is connected again.</value>
    public bool RequiresLeader { get; init; }

    /// <summary>The total size of keys and values at which a batch ends. A batch can be larger, because a revision is never split.</summary>
    /// <value>Bytes, 1 KiB to 64 MiB; default 1 MiB. Bounds the memory of a watch together with the size of a transaction.</value>
    public int BatchBytesMax { get; init; } = 1024 * 1024;

    /// <summary>Lets an embedded store skip the progress reports for which nobody waits. Null to report all.</summary>
    internal ProgressDemand? ProgressDemand { get; init; }

    /// <summary>Limits the memory of a feed's watch. Null for all other watches.</summary>
    internal IWatchBufferBudget? BufferBudget { get; init; }

    /// <summary>Returns options that start at the given revision, unless a start revision is already set.</summary>
    internal WatchOptions WithStartRevisionIfUnset(long revision) => FromRevision != 0 ? this : new WatchOptions
    {
        FromRevision = revision,
        ExcludePuts = ExcludePuts,
        ExcludeDeletes = ExcludeDeletes,
        IncludePrevious = IncludePrevious,
        ReportsProgress = ReportsProgress,
        RequiresLeader = RequiresLeader,
        BatchBytesMax = BatchBytesMax,
    };
}
