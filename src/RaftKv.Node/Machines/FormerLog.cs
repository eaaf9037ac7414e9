using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The end of a log that another implementation of Raft has kept, of which nobody knows whether it is committed.</summary>
/// <param name="Term">
/// The last term that the member was in there. It goes on in the next one, so that no vote is given twice.
/// </param>
/// <param name="Commands">
/// The entries that follow the state, without a gap, each in the newest format of the machine. One without a payload changes nothing.
/// </param>
public sealed record FormerLog(Term Term, IReadOnlyList<Command> Commands);
