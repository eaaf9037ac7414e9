using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node;

/// <summary>What the node needs from the key-value store's state machine, beyond the public interfaces.</summary>
internal interface IStoreStateMachine : IStateMachine
{
    /// <summary>
    /// Damage that any reader or writer has found in the state; null if there is none. <see cref="IMachineReceiver.Install"/> resets it to null, and
    /// works even after the damage has caused a batch to fail. The node reads it at every tick, so it must not block.
    /// </summary>
    StorageCorruptException? DetectedCorruption { get; }

    /// <summary>Whether no snapshot should be fetched, because it would not fit on the disk. It must not block.</summary>
    bool IsWaitingForSnapshotSpace { get; }

    /// <summary>Why the state must not be served while it holds only a part of a backup. Null for any other state. It must not block.</summary>
    string? PartialRestoreReason { get; }

    /// <summary>Where the comparison of the members' states stopped, possibly in an earlier process. Empty for the beginning.</summary>
    ReadOnlyMemory<byte> NextSliceStart { get; }

    /// <summary>Whether the leader may append a command from another member, which may not know of a restore yet. It must not block.</summary>
    bool AdmitsForwardedCommand(ReadOnlyMemory<byte> command);

    /// <summary>Receives the eraser of the log that holds this state machine's commands. The node calls it before it starts.</summary>
    void AttachLogEraser(ILogEraser logEraser);

    /// <summary>
    /// From now on, damage that only maintenance meets fails no batch. The node calls it before it starts, and acts on
    /// <see cref="DetectedCorruption"/> instead. Behind an application's wrapper the node cannot see that property, so there the batch fails.
    /// </summary>
    void PauseMaintenanceOnDamage();

    /// <summary>Opens a snapshot in the best encoding that every member can read while a machine format is active.</summary>
    IMachineSnapshot OpenSnapshot(int activeFormat);

    /// <summary>
    /// Returns a command that records that a member is removed automatically, and so keeps its files. Returns null if the machine format has no such
    /// command. It is called on the leader's Raft loop, so it must not block.
    /// </summary>
    byte[]? CreateMemberRemovalCommand(NodeId member, string? address, int format);
}
