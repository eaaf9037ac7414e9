namespace RaftKv.Node.Driver;

/// <summary>How a driver learns of a shortage of disk space, and how much log it then keeps.</summary>
internal sealed class DriverDiskSpaceOptions
{
    /// <summary>Whether the log or the state cannot grow. The log is then released as soon as that is safe.</summary>
    public Func<bool>? IsLogOrStateOutOfRoom { get; init; }

    /// <summary>
    /// Whether the log will soon be out of room, or this group blocks the compaction of a shared log. Only
    /// <see cref="ReducedLogBytesKeptMax"/> are then kept for other members.
    /// </summary>
    public Func<bool>? ShouldKeepLessLog { get; init; }

    /// <summary>How much log is kept for other members while <see cref="ShouldKeepLessLog"/>, in bytes.</summary>
    public long ReducedLogBytesKeptMax { get; init; } = long.MaxValue;

    /// <summary>Returns true, once for each request, if the group's entries keep a file of a shared log from being freed.</summary>
    public Func<bool>? TakeReleaseRequest { get; init; }

    /// <summary>Returns the error of a log write that is waiting for disk space, or null if none is.</summary>
    public Func<string?>? GetLogFullReason { get; init; }

    /// <inheritdoc cref="IStoreSnapshots.IsWaitingForSnapshotSpace"/>
    public Func<bool>? IsWaitingForSnapshotSpace { get; init; }
}
