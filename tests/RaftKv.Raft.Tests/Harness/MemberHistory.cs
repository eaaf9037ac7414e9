using RaftKv.Raft.Roles;

namespace RaftKv.Raft.Tests.Harness;

/// <summary>What a member has done so far. It outlasts crashes and lost disks, because the invariants do too.</summary>
internal sealed class MemberHistory
{
    public List<Term> LedTerms { get; } = [];

    /// <summary>The entries that the member has committed, each with the member's term at that time.</summary>
    public List<(LogPosition Entry, Term During)> Commits { get; } = [];

    /// <summary>The lowest index at which a read was confirmed, or null if none was.</summary>
    public LogIndex? LowestReadIndex { get; private set; }

    public bool HasReportedOneCopy { get; private set; }

    public void Observe(ReadResult read)
    {
        if (read.Outcome == ReadOutcome.Confirmed)
            LowestReadIndex = LogIndex.Min(read.Index, LowestReadIndex ?? read.Index);
    }

    public void Observe(RaftCore core)
    {
        if (core.Protocol.Role is LeaderRole)
        {
            if (!LedTerms.Contains(core.Term))
                LedTerms.Add(core.Term);
            HasReportedOneCopy |= !core.Protocol.Configuration.Witnesses.IsEmpty && core.Status.WritesHaveOneCopy;
        }

        LogIndex known = Commits.Count == 0 ? LogIndex.Zero : Commits[^1].Entry.Index;
        for (LogIndex index = known.Next; index <= core.Commit; index = index.Next)
        {
            if (core.Protocol.Log.TermAt(index) is { } term)
                Commits.Add((new LogPosition(term, index), core.Term));
        }
    }
}
