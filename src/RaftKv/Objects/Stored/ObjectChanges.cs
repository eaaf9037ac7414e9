namespace RaftKv.Objects;

/// <summary>What brings a replica up to a revision of the store.</summary>
internal sealed class ObjectChanges
{
    /// <summary>The revision that the replica has reached afterwards.</summary>
    public required long Revision { get; init; }

    /// <summary>The entries to apply, in their order.</summary>
    public required IReadOnlyList<ObjectEntry> Entries { get; init; }

    /// <summary>The commands that were recorded as failed.</summary>
    public IReadOnlyList<CommandPosition> Failures { get; init; } = [];

    /// <summary>The newest <see cref="SettledRevision"/> that was met; null for none.</summary>
    public long? Settled { get; init; }

    /// <summary>Whether the schema or the replicas' declarations may have changed.</summary>
    public bool HasDeclarations { get; init; }

    /// <summary>The newest snapshot that was met; null for none.</summary>
    public SnapshotHeader? Header { get; init; }

    /// <summary>Whether the replica begins anew, with <see cref="State"/>.</summary>
    public bool IsWhole { get; init; }

    /// <summary>The state of the snapshot to begin with; null for a new one.</summary>
    public StateBytes? State { get; init; }
}
