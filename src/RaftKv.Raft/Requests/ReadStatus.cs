namespace RaftKv.Raft;

/// <summary>The immediate result of a read request.</summary>
public enum ReadStatus : byte
{
    /// <summary>The result will arrive in <see cref="Ready.Reads"/>.</summary>
    Waiting = 0,

    /// <summary>No leader is known. Retry later.</summary>
    NoLeader = 1,

    /// <summary><see cref="RaftOptions.PendingReadsMax"/> reads are waiting already.</summary>
    Busy = 2,

    /// <summary>The core has stopped after an invariant violation.</summary>
    Faulted = 3,
}
