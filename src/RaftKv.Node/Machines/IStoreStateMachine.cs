namespace RaftKv.Node;

/// <summary>What the node needs from the key-value store's state machine, beyond the public interfaces.</summary>
internal interface IStoreStateMachine : IStateMachine
{
    IStoreIntegrity Integrity { get; }

    IStoreSnapshots Snapshots { get; }

    IStoreRestoreGate RestoreGate { get; }

    IStoreErasure Erasure { get; }
}
