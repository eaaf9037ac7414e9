namespace RaftKv.Simulator.Floods;

/// <summary>The call that a flood repeats.</summary>
internal enum FloodKind
{
    Put,
    ExpiringPut,
    Transaction,
    Enqueue,
    ObjectCommand,

    /// <summary>A put that is proposed to the node directly, as by an application with its own state machine.</summary>
    Proposal,
    RemotePut,
    RemoteTransaction,
    RemoteEnqueue,

    /// <summary>A put with a lease, which the caller revokes right after its last call.</summary>
    LeasedPut,

    /// <summary>A put under a lock, which the caller releases right after its last call.</summary>
    GuardedPut,
    Grant,
    Get,
    RemoteGet,
    Range,
}
