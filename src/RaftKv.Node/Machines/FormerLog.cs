using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The tail of a log from another Raft implementation, which may or may not be committed.</summary>
/// <param name="Term">
/// The member's last term in that implementation. The member continues in the next term, so that it never votes twice in the same term.
/// </param>
/// <param name="Commands">
/// The entries that follow the state, without gaps, in the state machine's newest format. An entry without a payload changes nothing.
/// </param>
public sealed record FormerLog(Term Term, IReadOnlyList<Command> Commands);
