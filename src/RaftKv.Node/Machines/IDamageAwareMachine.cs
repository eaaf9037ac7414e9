using RaftKv.Storage;

namespace RaftKv.Node;

/// <summary>A state machine that detects damage to its state, and can install a snapshot even after the damage has caused a batch to fail.</summary>
internal interface IDamageAwareMachine : ISnapshotMachine
{
    /// <summary>
    /// Damage that any reader or writer has found in the state; null if there is none. <see cref="IMachineReceiver.Install"/> resets it to null. The
    /// node reads it at every tick, so it must not block.
    /// </summary>
    StorageCorruptException? Damage { get; }
}
