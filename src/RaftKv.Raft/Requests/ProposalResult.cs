namespace RaftKv.Raft;

/// <summary>The result of a forwarded proposal.</summary>
/// <param name="RequestId">The proposal's request ID.</param>
/// <param name="Status">The outcome.</param>
/// <param name="Position">The entry's position, if the status is <see cref="ProposeStatus.Appended"/>.</param>
/// <param name="Leader">The known leader, or <see cref="NodeId.None"/>.</param>
public readonly record struct ProposalResult(long RequestId, ProposeStatus Status, LogPosition Position, NodeId Leader);
