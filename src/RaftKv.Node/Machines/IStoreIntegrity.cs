using RaftKv.Storage;

namespace RaftKv.Node;

/// <summary>How the node learns of damage in the store, and resumes comparing it with the other members' stores.</summary>
internal interface IStoreIntegrity
{
    /// <summary>
    /// Damage that any reader or writer has found in the state; null if there is none. <see cref="IMachineReceiver.Install"/> resets it to null, and
    /// works even after the damage has caused a batch to fail. The node reads it at every tick, so it must not block.
    /// </summary>
    StorageCorruptException? DetectedCorruption { get; }

    /// <summary>Where the comparison of the members' states stopped, possibly in an earlier process. Empty for the beginning.</summary>
    ReadOnlyMemory<byte> NextSliceStart { get; }

    /// <summary>
    /// From now on, damage that only maintenance meets fails no batch. The node calls it before it starts, and acts on
    /// <see cref="DetectedCorruption"/> instead. Behind an application's wrapper the node cannot see that property, so there the batch fails.
    /// </summary>
    void PauseMaintenanceOnDamage();
}
