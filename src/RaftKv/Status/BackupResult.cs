namespace RaftKv;

/// <summary>The result of a backup.</summary>
public sealed class BackupResult
{
    /// <summary>The latest revision in the backup.</summary>
    public required long Revision { get; init; }

    /// <summary>The size of the backup, in bytes.</summary>
    public required long Bytes { get; init; }
}
