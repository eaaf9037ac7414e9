using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Replication;

/// <summary>A witness replaces a data voter only while that voter counts as down, and the leader's status reports it.</summary>
public sealed class WitnessReplicationPolicyTests
{
    private readonly Script _group = new();

    private RaftStatus Leader => _group.World.Leader()!.Core.Status;

    private (long Uncommitted, bool OneCopy) State => (Leader.Last.Index.Value - Leader.Commit.Value, Leader.WritesHaveOneCopy);

    [Theory]
    [InlineData("cut 2", "mend")]
    [InlineData("cut 2 1", "mend")]
    [InlineData("slow 2", "fast 2")]
    [InlineData("crash 2", "restart 2")]
    public void A_follower_is_awaited_for_an_election_timeout_and_again_after_it_returns(string fault, string repair)
    {
        _group.Run("nodes 3 witness=3", "elect 1");
        for (int outage = 0; outage < 2; outage++)
        {
            _group.Run(fault, "propose 1 a");
            _group.Pass(9);
            Assert.Equal((1, false), State);
            _group.Pass(2);
            Assert.Equal((0, true), State);
            _group.Run(repair);
            _group.Pass(4);
            Assert.Equal((0, false), State);
        }
    }

    [Fact]
    public void A_follower_that_is_always_slightly_behind_is_awaited_again()
    {
        _group.Run("nodes 3 witness=3", "elect 1", "slow 2", "propose 1 a");
        _group.Pass(11);
        for (int write = 0; write < 4; write++)
            _group.Run("persist 2 count=99", "propose 1 b", "settle", "tick 1");
        Assert.Equal((1, false), State);
    }

    [Fact]
    public void A_follower_whose_process_is_gone_is_not_awaited_until_it_responds()
    {
        _group.Run("nodes 3 witness=3", "elect 1", "crash 2", "gone 1 2");
        _group.Pass(3);
        _group.Run("propose 1 a", "settle");
        Assert.Equal((0, true), State);

        // It responds, but has not stored the command yet.
        _group.Run("restart 2", "slow 2");
        _group.Pass(3);
        Assert.Equal((0, true), State);
    }

    [Fact]
    public void A_new_leader_does_not_wait_for_the_leader_that_timed_out()
    {
        _group.Run("nodes 3 witness=3", "elect 1", "crash 1", "tick 3 count=10", "elect 2");
        Assert.Equal((0, true), State);
    }

    [Fact]
    public void A_new_leader_waits_for_a_former_leader_that_has_returned()
    {
        _group.Run("nodes 3 witness=3", "elect 1", "gone 2 1", "tick 1", "settle", "slow 1", "transfer 1 2", "settle");
        Assert.Equal((new NodeId(2), (1L, false)), (Leader.Self, State));
    }

    [Fact]
    public void A_leader_whose_disk_hangs_hands_over_and_is_replaced_by_the_witness()
    {
        _group.Run("nodes 3 witness=3", "elect 1", "slow 1", "propose 1 a");
        _group.Pass(22);
        Assert.Equal((new NodeId(2), (0L, true)), (Leader.Self, State));
    }

    [Fact]
    public void With_five_voters_an_entry_needs_three_copies_unless_fewer_data_voters_are_up()
    {
        _group.Run("nodes 5 witness=5", "elect 1", "cut 3,4", "propose 1 a", "gone 1 4", "settle");
        Assert.Equal((1, false), State);
        _group.Run("gone 1 3", "settle");
        Assert.Equal((0, false), State);
    }

    [Fact]
    public void A_silent_follower_counts_as_down_after_an_election_timeout_even_without_writes()
    {
        _group.Run("nodes 3 witness=3", "elect 1", "crash 2");
        _group.Pass(9);
        Assert.Equal((0, false), State);
        _group.Pass(1);
        Assert.Equal((0, true), State);
    }
}
