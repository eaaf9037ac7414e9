namespace RaftKv.Raft.Membership;

/// <summary>The last log index that a member has acknowledged.</summary>
/// <param name="Node">The member.</param>
/// <param name="Index">The index.</param>
internal readonly record struct Ack(NodeId Node, LogIndex Index);
