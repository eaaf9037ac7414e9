namespace RaftKv;

/// <summary>Revisions of one cluster of which each can be restored.</summary>
public sealed class BackupRange
{
    /// <summary>The cluster, as <see cref="RestoreOptions.History"/> takes it.</summary>
    public required string History { get; init; }

    /// <summary>The first revision.</summary>
    public required long FirstRevision { get; init; }

    /// <summary>When it was saved.</summary>
    public required DateTimeOffset FirstTime { get; init; }

    /// <summary>The last revision.</summary>
    public required long LastRevision { get; init; }

    /// <summary>When it was saved.</summary>
    public required DateTimeOffset LastTime { get; init; }
}
