namespace RaftKv.Raft;

/// <summary>The result of a request to transfer leadership.</summary>
public enum TransferStatus : byte
{
    /// <summary>The transfer has started. Proposals are rejected until the target becomes the leader or an election timeout passes.</summary>
    Started = 0,

    /// <summary>The request was forwarded to the leader.</summary>
    Forwarded = 1,

    /// <summary>No leader is known.</summary>
    NoLeader = 2,

    /// <summary>The target leads already.</summary>
    LeadsAlready = 3,

    /// <summary>The target is not a voter, or is a witness.</summary>
    InvalidTarget = 4,

    /// <summary>The core has stopped after an invariant violation.</summary>
    Faulted = 5,
}
