using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The state of one group when a new cluster was forced.</summary>
/// <param name="Group">The group.</param>
/// <param name="Last">The last entry of its log. All entries up to it will be applied.</param>
/// <param name="Commit">The last entry that this member knew to be committed. Later entries may or may not have been acknowledged.</param>
public readonly record struct ForcedGroup(GroupId Group, LogIndex Last, LogIndex Commit);
