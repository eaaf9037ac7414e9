using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Roles;

/// <summary>The conditions and times of campaigns, votes and leadership transfers.</summary>
public sealed class ElectionRuleTests
{
    private readonly Script _group = new();

    [Theory]
    [InlineData(1, Role.Leader)]
    [InlineData(2, Role.PreCandidate)]
    public void A_member_votes_only_for_a_log_that_reaches_the_required_index(int required, Role expected)
    {
        _group.Run("nodes 3 checkquorum=off", "elect 1", "crash 1", $"require 3 {required}", "campaign 2", "settle");
        Assert.Equal(expected, _group[2].Role);
    }

    [Fact]
    public void A_required_log_ends_a_campaign_and_prevents_the_next_until_it_is_lifted()
    {
        _group.Run("nodes 3", "campaign 1", "require 1 0");
        Assert.Equal(Role.PreCandidate, _group[1].Role);
        _group.Run("require 1 1");
        Assert.Equal((Role.Follower, CampaignStatus.MayNotLead), (_group[1].Role, _group[1].Campaign()));
        _group.Run("require 1 0");
        Assert.Equal(CampaignStatus.Started, _group[1].Campaign());
    }

    [Fact]
    public void A_candidate_waits_three_of_its_own_flushes_longer_for_votes()
    {
        _group.Run("nodes 3 prevote=off", "slow 1", "campaign 1", "tick 1 count=6", "fast 1");
        _group.Run($"tick 1 count={_group[1].Protocol.ElectionTimeoutTicks + (3 * 5) - 2}");
        Assert.Equal(new Term(1), _group[1].Term);
        _group.Run("tick 1");
        Assert.Equal(new Term(2), _group[1].Term);
    }

    [Fact]
    public void A_transfer_waits_three_flushes_longer_if_both_disks_are_slow()
    {
        _group.Run("nodes 3", "elect 1", "slow 1", "slow 2", "propose 1 a");
        _group.Pass(5);
        _group.Run("fast 1", "fast 2", "settle", "crash 2", "transfer 1 2");
        _group.Pass(10 + (3 * 4) - 1);
        Assert.Equal(ChangeStatus.Transferring, _group[1].LeaveJoint().Status);
        _group.Pass(1);
        Assert.Equal(TransferCancelStatus.NotUnderWay, _group[1].CancelTransfer());
    }

    [Fact]
    public void Evidence_that_the_leader_is_gone_wakes_a_quiesced_follower()
    {
        _group.Run("nodes 3 quiesce=3", "elect 1");
        _group.Pass(3);
        Assert.True(_group[2].Status.IsQuiesced);
        _group.Run("gone 2 1");
        Assert.False(_group[2].Status.IsQuiesced);
    }

    [Theory]
    [InlineData(0, ReceiveStatus.Accepted)]
    [InlineData(1, ReceiveStatus.TermTooFar)]
    public void A_term_may_leap_by_exactly_the_limit(int excess, ReceiveStatus expected)
    {
        _group.Run("nodes 3");
        MessageHeader header = _group[1].Protocol.HeaderTo(new NodeId(2), new Term(_group[2].Protocol.Options.TermLeapMax + excess));
        Assert.Equal(expected, _group[2].Receive(new PreVoteRequest { Header = header, Last = default }));
    }
}
