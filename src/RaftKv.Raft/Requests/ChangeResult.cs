using RaftKv.Raft.Membership;

namespace RaftKv.Raft;

/// <summary>The result of a configuration change.</summary>
/// <param name="Status">The outcome.</param>
/// <param name="Error">Why it was refused, if <see cref="ChangeStatus.Refused"/>.</param>
/// <param name="Position">The position of the change's entry, if the status is <see cref="ChangeStatus.Appended"/>.</param>
/// <param name="Leader">The known leader, or <see cref="NodeId.None"/>.</param>
public readonly record struct ChangeResult(ChangeStatus Status, ChangeError Error, LogPosition Position, NodeId Leader);
