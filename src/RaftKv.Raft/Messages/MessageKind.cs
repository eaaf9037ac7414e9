namespace RaftKv.Raft.Messages;

/// <summary>The kinds of messages. The values are part of the wire format, and are never reused.</summary>
public enum MessageKind : byte
{
    /// <summary>Asks whether the sender could win an election.</summary>
    PreVoteRequest = 1,

    /// <summary>The response to a pre-vote request.</summary>
    PreVoteResponse = 2,

    /// <summary>Asks for a vote.</summary>
    VoteRequest = 3,

    /// <summary>The response to a vote request.</summary>
    VoteResponse = 4,

    /// <summary>Replicates entries from the leader.</summary>
    AppendRequest = 5,

    /// <summary>Acknowledges entries that are durable.</summary>
    AppendResponse = 6,

    /// <summary>Rejects entries that do not continue the follower's log.</summary>
    AppendRejection = 7,

    /// <summary>Maintains the leader's authority.</summary>
    Heartbeat = 8,

    /// <summary>Acknowledges a heartbeat.</summary>
    HeartbeatResponse = 9,

    /// <summary>Asks the leader for a read index.</summary>
    ReadIndexRequest = 10,

    /// <summary>The response to a read index request.</summary>
    ReadIndexResponse = 11,

    /// <summary>Forwards commands to the leader.</summary>
    ProposeRequest = 12,

    /// <summary>The results of forwarded commands.</summary>
    ProposeResponse = 13,

    /// <summary>Asks the leader to transfer leadership.</summary>
    TransferRequest = 14,

    /// <summary>Asks the leader's successor to campaign immediately.</summary>
    TimeoutNow = 15,

    /// <summary>Tells a follower to fetch a snapshot.</summary>
    SnapshotOffer = 16,

    /// <summary>Reports the progress of a snapshot transfer to the leader.</summary>
    SnapshotReport = 17,

    /// <summary>Tells a follower how far the leader's log is durable. Only the members of a <c>RaftNode</c> group send it.</summary>
    DurabilityReport = 18,
}
