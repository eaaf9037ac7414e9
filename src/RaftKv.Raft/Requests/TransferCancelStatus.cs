namespace RaftKv.Raft;

/// <summary>The result of a request to cancel a leadership transfer.</summary>
public enum TransferCancelStatus : byte
{
    /// <summary>The target was not told to campaign, and will not be. This member remains the leader and accepts proposals again.</summary>
    Cancelled = 0,

    /// <summary>The target was already told to campaign. This member accepts proposals again, but may still be deposed.</summary>
    MayStillHappen = 1,

    /// <summary>No leadership transfer is in progress.</summary>
    NotUnderWay = 2,

    /// <summary>This member does not lead; only the leader can cancel.</summary>
    NotLeader = 3,

    /// <summary>The core has stopped after an invariant violation.</summary>
    Faulted = 4,
}
