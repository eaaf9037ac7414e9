namespace RaftKv.Diagnostics;

/// <summary>One replica of a replicated object.</summary>
internal sealed record ObjectFacts
{
    public string Name { get; set; } = "";

    /// <summary>The version of the replica's state.</summary>
    public int Version { get; set; }

    /// <summary>The latest state version that the replica's build supports.</summary>
    public int LatestVersion { get; set; }

    /// <summary>The size of the state in the last snapshot.</summary>
    public long SnapshotBytes { get; set; }

    /// <summary>The revision of the last snapshot; 0 if there is none.</summary>
    public long SnapshotRevision { get; set; }

    /// <summary>The age of the last snapshot. Null if it was stored before this replica started.</summary>
    public double? SnapshotAgeSeconds { get; set; }

    /// <summary>The number of log entries after the snapshot.</summary>
    public long Entries { get; set; }

    /// <summary>The position of the command being applied, or null if the replica is idle.</summary>
    public string? Applying { get; set; }

    public string? Warning { get; set; }

    public string? Fault { get; set; }
}
