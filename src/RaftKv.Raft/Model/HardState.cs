namespace RaftKv.Raft;

/// <summary>What a member must remember across a crash besides its log (Raft figure 2, persistent state).</summary>
/// <param name="Term">The latest term it has seen.</param>
/// <param name="VotedFor">The candidate that it voted for in that term, or <see cref="NodeId.None"/>.</param>
/// <param name="Commit">
/// A known commit index. It is only a hint and may lag, but it lets a restarted member apply entries without waiting for a leader.
/// </param>
public readonly record struct HardState(Term Term, NodeId VotedFor, LogIndex Commit);
