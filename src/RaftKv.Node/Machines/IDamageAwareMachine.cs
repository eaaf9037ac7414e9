using RaftKv.Storage;

namespace RaftKv.Node;

/// <summary>A state machine that knows when its state is damaged, and that can install a snapshot even after the damage has failed a batch.</summary>
internal interface IDamageAwareMachine : ISnapshotMachine
{
    /// <summary>
    /// Damage that any reader or writer has found in the state; null if there is none, and again after <see cref="IMachineReceiver.Install"/>. The
    /// node reads it with every tick, so it must not wait.
    /// </summary>
    StorageCorruptException? Damage { get; }
}
