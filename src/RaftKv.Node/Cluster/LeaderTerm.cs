using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>A term in which this member is the leader; see <see cref="RaftNode.WaitForLeadershipAsync"/>. It is not a lock.</summary>
public sealed class LeaderTerm
{
    internal LeaderTerm(Term term, CancellationToken lost)
    {
        Term = term;
        Lost = lost;
    }

    /// <summary>The term. No other member of the group leads in it, and every later leader has a higher one.</summary>
    public Term Term { get; }

    /// <summary>
    /// Cancelled after the member has learned that it no longer leads in this term, or has stopped. Another member may already lead by then.
    /// Callbacks do not run on the member's threads.
    /// </summary>
    public CancellationToken Lost { get; }
}
