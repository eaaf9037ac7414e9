namespace RaftKv.Raft.Reads;

/// <summary>One read, or one batch of a follower's reads, at the leader.</summary>
/// <param name="From">The requesting member. For a local read, this is the leader.</param>
/// <param name="SessionId">The requesting member's session.</param>
/// <param name="RequestNumber">The request ID of a local read, or the sequence number of a follower's batch.</param>
internal readonly record struct LeaderReadRequest(NodeId From, long SessionId, long RequestNumber);
