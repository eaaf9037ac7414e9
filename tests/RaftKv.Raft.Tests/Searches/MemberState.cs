using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>One state of one member. The core is deterministic, so each input has to be run in this state only once.</summary>
internal sealed class MemberState(UInt128 print, TestMember member)
{
    public UInt128 Print => print;

    public MemberFacts Facts { get; } = new(member);

    public bool HasSnapshotOrder { get; } = member.HasSnapshotOrder;

    public Dictionary<Input, (MemberState Next, Input[] Sent)> Transitions { get; } = [];
}
