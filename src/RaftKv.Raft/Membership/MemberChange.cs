namespace RaftKv.Raft.Membership;

/// <summary>One step of a configuration change.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Node">The member.</param>
/// <param name="Address">The member's new address. The default, null, keeps the current address.</param>
public readonly record struct MemberChange(MemberChangeKind Kind, NodeId Node, string? Address = null);
