namespace RaftKv;

/// <summary>A range of revisions of one cluster. You can restore any revision in the range.</summary>
public sealed class BackupRange
{
    /// <summary>The ID of the cluster's history, for <see cref="RestoreOptions.History"/>.</summary>
    public required string History { get; init; }

    /// <summary>The first revision.</summary>
    public required long FirstRevision { get; init; }

    /// <summary>When the first revision was saved.</summary>
    public required DateTimeOffset FirstTime { get; init; }

    /// <summary>The last revision.</summary>
    public required long LastRevision { get; init; }

    /// <summary>When the last revision was saved.</summary>
    public required DateTimeOffset LastTime { get; init; }
}
