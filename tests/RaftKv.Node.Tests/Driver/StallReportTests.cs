using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="ReadinessTracker"/>: when a member reports that no leader can be elected.</summary>
public sealed class StallReportTests
{
    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public void News_of_a_slow_first_election_is_an_error_only_if_no_leader_follows(bool hearsLeader, int reports)
    {
        ScriptedMember member = new();
        Tick(50);
        member.Input(new MembersHeardInput(ScriptedMember.Leader, new MemberNotice(default, new LogIndex(1), true, Configuration.Of(1, 2, 3))));
        Tick(2);

        if (hearsLeader)
            member.ReceiveEntries(1, ScriptedMember.Noop(1, 1));
        Tick(20);

        Assert.Equal(reports, member.StallReasons.Count);

        void Tick(int count)
        {
            for (int tick = 0; tick < count; tick++)
                member.Input(TickInput.Instance);
        }
    }
}
