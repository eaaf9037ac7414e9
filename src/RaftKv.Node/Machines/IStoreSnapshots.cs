namespace RaftKv.Node;

/// <summary>The store's part in state transfers, beyond <see cref="ISnapshotMachine"/>.</summary>
internal interface IStoreSnapshots
{
    /// <summary>Whether no snapshot should be fetched, because it would not fit on the disk. It must not block.</summary>
    bool IsWaitingForSnapshotSpace { get; }

    /// <summary>Opens a snapshot in the best encoding that every member can read while a machine format is active.</summary>
    IMachineSnapshot OpenSnapshot(int activeFormat);
}
