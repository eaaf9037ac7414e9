namespace RaftKv.Objects;

/// <summary>The changes that bring a replica up to a revision of the store.</summary>
internal sealed class ObjectChangeBatch
{
    /// <summary>The revision that the replica reaches by applying the changes.</summary>
    public required long Revision { get; init; }

    /// <summary>The entries to apply, in log order.</summary>
    public required IReadOnlyList<ObjectLogEntry> Entries { get; init; }

    /// <summary>The commands that were recorded as failed.</summary>
    public IReadOnlyList<CommandPosition> FailedPositions { get; init; } = [];

    /// <summary>The newest <see cref="CommandOutcomeWatermark"/> among the changes, or null if there is none.</summary>
    public long? OutcomeWatermarkRevision { get; init; }

    /// <summary>Whether the schema or the replicas' declarations may have changed.</summary>
    public bool HasDeclarationChanges { get; init; }

    /// <summary>The header of the newest snapshot among the changes, or null if there is none.</summary>
    public ObjectSnapshotHeader? SnapshotHeader { get; init; }

    /// <summary>Whether this is a full load, which replaces the replica's state with <see cref="SnapshotState"/>.</summary>
    public bool IsFullLoad { get; init; }

    /// <summary>The snapshot's state for a full load. Null if the object has no snapshot.</summary>
    public SerializedState? SnapshotState { get; init; }
}
