using RaftKv.Raft.Tests.Schedules;

namespace RaftKv.Raft.Tests.Harness;

/// <summary>
/// The invariants between members (Raft figure 3), as a function of one state. <see cref="Claims"/> needs the order of events, which a search loses
/// when it merges the paths that lead to the same state.
/// </summary>
internal static class StateInvariants
{
    /// <exception cref="ClaimViolatedException">An invariant is violated.</exception>
    public static void Check(MemberFacts[] members)
    {
        foreach (MemberFacts one in members)
        {
            foreach (MemberFacts other in members)
            {
                CheckCommits(one, other);
                if (one == other)
                    continue;
                CheckLeaders(one, other);
                CheckLogs(one.Log, other.Log);
            }

            if (one.IsWitness)
                CheckWitness(one, members);
        }
    }

    private static void CheckLeaders(MemberFacts one, MemberFacts other)
    {
        foreach (Term term in other.LedTerms)
        {
            Require(Array.IndexOf(one.LedTerms, term) < 0, "election safety");
            Require(!one.HoldsLease || term < one.Term, "no leader is elected during a lease");
        }
    }

    private static void CheckCommits(MemberFacts one, MemberFacts other)
    {
        foreach ((LogPosition entry, Term during) in other.Commits)
        {
            Require(!one.IsLeader || one.Term < during || one.Holds(entry), "leader completeness");
            foreach ((LogPosition own, _) in one.Commits)
                Require(own.Index != entry.Index || own == entry, "members commit the same entries");
        }
    }

    private static void CheckLogs(Term?[] one, Term?[] other)
    {
        bool hasDiverged = false;
        for (int index = 0; index < Math.Min(one.Length, other.Length); index++)
        {
            if (one[index] is not { } term || other[index] is not { } otherTerm)
                continue;
            Require(!hasDiverged || term != otherTerm, "log matching");
            hasDiverged = term != otherTerm;
        }
    }

    private static void CheckWitness(MemberFacts witness, MemberFacts[] members)
    {
        int electable = members.Count(member => !member.IsWitness && member.LastOnDisk >= witness.LastOnDisk);
        Require(electable > 0, "a witness can vote for a data member");
        Require(electable > 1 || members.Any(member => member.HasReportedOneCopy), "one failure is tolerated unless a leader has reported one copy");
    }

    private static void Require(bool condition, string claim)
    {
        if (!condition)
            throw new ClaimViolatedException(claim);
    }
}
