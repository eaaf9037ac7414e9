using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="MembershipManager"/>: when a member accepts that it was removed.</summary>
public sealed class RemovalTests
{
    private static readonly Configuration Bootstrap = Configuration.Of(2, 3);
    private static readonly Configuration AsLearner = new([new NodeId(2), new NodeId(3)], learners: [ScriptedMember.Self]);
    private static readonly Configuration AsVoter = Configuration.Of(1, 2, 3);

    [Theory]
    [InlineData(2, true)]
    [InlineData(1, false)]
    public void A_member_admitted_and_promoted_in_one_append_accepts_removal_only_after_that_commits(
        long commit, bool believes)
    {
        ScriptedMember member = new(isInitialMember: false);
        member.ReceiveEntries(
            1,
            [
                ScriptedMember.Members(1, 1, Bootstrap), ScriptedMember.Members(1, 2, AsLearner), ScriptedMember.Members(1, 3, AsVoter),
            ],
            new LogIndex(commit));

        member.Input(new MembersHeardInput(ScriptedMember.Leader, new MemberNotice(default, new LogIndex(4), true, Bootstrap)));

        Assert.Equal(believes ? RaftKvError.Removed : null, member.Driver.StopReason?.Error);
    }

    [Theory]
    [InlineData(11, true)]
    [InlineData(12, false)]
    public void A_leaderless_member_obeys_only_the_removal_of_its_own_disk(long incarnation, bool believes)
    {
        ScriptedMember member = new(isInitialMember: false, incarnation: incarnation);
        member.ReceiveEntries(1, ScriptedMember.Members(1, 1, Configuration.Parse("voters=(1 2 3) incarnations=(1:11)")));
        for (int ticks = 0; ticks < 20; ticks++)
            member.Input(TickInput.Instance);

        member.Input(new MembersHeardInput(ScriptedMember.Leader, new MemberNotice(default, new LogIndex(2), true, Bootstrap)));

        Assert.Equal(believes ? RaftKvError.Removed : null, member.Driver.StopReason?.Error);
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(4, false)]
    public void A_removal_notice_that_is_outdated_or_uncommitted_is_ignored(long index, bool isCommitted)
    {
        ScriptedMember member = new(isInitialMember: false);
        member.ReceiveEntries(1, ScriptedMember.Members(1, 1, Bootstrap), ScriptedMember.Noop(1, 2), ScriptedMember.Members(1, 3, AsLearner));

        member.Input(new MembersHeardInput(ScriptedMember.Leader, new MemberNotice(default, new LogIndex(index), isCommitted, Bootstrap)));

        Assert.Null(member.Driver.StopReason);
    }

    [Theory]
    [InlineData(4, true, true)]
    [InlineData(4, false, false)]
    [InlineData(0, true, false)]
    public void A_leaderless_rebuilding_member_asks_its_peers_whether_it_was_removed(
        long index, bool isCommitted, bool believes)
    {
        ScriptedMember member = new(isDistrusted: true);
        for (int ticks = 0; ticks < 10; ticks++)
        {
            member.Input(TickInput.Instance);
            member.ReceiveHeartbeat(1);
        }
        Assert.Empty(member.Requested);
        for (int ticks = 0; ticks < 20; ticks++)
            member.Input(TickInput.Instance);
        Assert.Contains(new NodeId(2), member.Requested);
        Assert.Contains(new NodeId(3), member.Requested);
        Assert.True(member.Driver.IsRebuilding);

        member.Input(new MembersHeardInput(ScriptedMember.Leader, new MemberNotice(default, new LogIndex(index), isCommitted, Bootstrap)));

        Assert.Equal(believes ? RaftKvError.Removed : null, member.Driver.StopReason?.Error);
    }
}
