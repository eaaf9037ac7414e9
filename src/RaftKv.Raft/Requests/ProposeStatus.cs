namespace RaftKv.Raft;

/// <summary>The status of a proposal at the time of the response.</summary>
public enum ProposeStatus : byte
{
    /// <summary>
    /// The proposal is in the leader's log at the given position. It has taken effect once an entry with the same term and index is applied.
    /// </summary>
    Appended = 0,

    /// <summary>The proposal is being forwarded to the leader. The result arrives in <see cref="Ready.Proposals"/>.</summary>
    Forwarded = 1,

    /// <summary>No leader is known. Nothing was sent: safe to propose again.</summary>
    NoLeader = 2,

    /// <summary>A limit on pending work was reached. Nothing was appended, so it is safe to retry later.</summary>
    Busy = 3,

    /// <summary>One payload exceeds <see cref="RaftOptions.EntryBytesMax"/>. Nothing was appended.</summary>
    TooLarge = 4,

    /// <summary>A leadership transfer is in progress. Nothing was appended, so it is safe to retry.</summary>
    Transferring = 5,

    /// <summary>The recipient was not the leader of the term in which the proposal was forwarded. Nothing was appended.</summary>
    NotLeader = 6,

    /// <summary>The leader changed or did not respond after the proposal was forwarded. The proposal may or may not be applied.</summary>
    Unknown = 7,

    /// <summary>The core has stopped after an invariant violation.</summary>
    Faulted = 8,
}
