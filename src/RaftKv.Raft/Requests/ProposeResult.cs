namespace RaftKv.Raft;

/// <summary>The immediate result of a proposal.</summary>
/// <param name="Status">The outcome.</param>
/// <param name="Position">
/// The first entry's position, if the status is <see cref="ProposeStatus.Appended"/>. The rest of the batch follows without gaps.
/// </param>
/// <param name="Leader">The known leader, or <see cref="NodeId.None"/>.</param>
public readonly record struct ProposeResult(ProposeStatus Status, LogPosition Position, NodeId Leader);
