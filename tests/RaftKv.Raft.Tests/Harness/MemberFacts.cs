using RaftKv.Raft.Roles;

namespace RaftKv.Raft.Tests.Harness;

/// <summary>An immutable copy of what <see cref="StateInvariants"/> needs to know about one member.</summary>
internal sealed class MemberFacts(TestMember member)
{
    public Term Term { get; } = member.Core.Term;

    public bool IsLeader { get; } = member.IsUp && member.Core.Role == Role.Leader;

    public bool HoldsLease { get; } = member.IsUp && member.Core.Protocol.Role is LeaderRole { MayServeLeaseReads: true };

    public bool IsWitness { get; } = member.Core.Protocol.Configuration.IsWitness(member.Id);

    public LogPosition LastOnDisk { get; } = member.Disk.PositionAt(member.Disk.Last);

    /// <summary>The term of each entry by its index, or null where the log is compacted.</summary>
    public Term?[] Log { get; } =
        [.. Enumerable.Range(0, (int)member.Core.Protocol.Log.LastIndex.Value + 1).Select(i => member.Core.Protocol.Log.TermAt(new LogIndex(i)))];

    public Term[] LedTerms { get; } = [.. member.History.LedTerms];

    public (LogPosition Entry, Term During)[] Commits { get; } = [.. member.History.Commits];

    public LogIndex? LowestReadIndex { get; } = member.History.LowestReadIndex;

    public bool HasReportedOneCopy { get; } = member.History.HasReportedOneCopy;

    public bool Holds(LogPosition entry) => entry.Index.Value < Log.Length && (Log[entry.Index.Value] ?? entry.Term) == entry.Term;
}
