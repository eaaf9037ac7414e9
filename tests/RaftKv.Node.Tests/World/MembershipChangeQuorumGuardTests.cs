using RaftKv.Raft;
using RaftKv.Testing.World;
using static RaftKv.Node.Tests.Support.SimulatedList;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: docs/internals/members.md, the list of members: the leader rejects changes that would lose the quorum.</summary>
public sealed class MembershipChangeQuorumGuardTests
{
    private static readonly NodeId New = new(4);

    [Theory]
    [InlineData("remove", 0)]
    [InlineData("remove", 10_000_000)]
    [InlineData("remove the leader", 0)]
    [InlineData("demote", 0)]
    [InlineData("replace", 0)]
    [InlineData("add a witness", 0)]
    public void A_membership_change_that_would_lose_quorum_is_refused_right_after_a_voter_dies(string kind, long deadMicros)
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(10); seed++)
        {
            SimulatedCluster cluster = Settled(seed);
            (SimulatedNode dead, NodeId healthy) = (Followers(cluster)[0], Followers(cluster)[1].Id);
            dead.Crash();
            cluster.Run(deadMicros);

            RaftKvException? refusal = Change(cluster, kind switch
            {
                "remove" => MembershipChange.Remove(healthy),
                "remove the leader" => MembershipChange.Remove(cluster.Leader!.Id),
                "demote" => MembershipChange.Demote(healthy),
                "replace" => MembershipChange.Replace(healthy, New, SimulatedCluster.AddressOf(New)),
                _ => MembershipChange.AddWitness(New, SimulatedCluster.AddressOf(New)),
            });

            Assert.Equal((RaftKvError.UnhealthyCluster, WriteOutcome.NotApplied), (refusal?.Error, refusal?.Outcome));
            Assert.Contains($"with member {dead.Id} unreachable", refusal!.Message, StringComparison.Ordinal);
            Write(cluster);
        }
    }

    [Fact]
    public void Removing_a_dead_voter_first_allows_a_live_voter_to_be_removed()
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode[] followers = Followers(cluster);
        followers[0].Crash();
        Assert.Null(Change(cluster, MembershipChange.Remove(followers[0].Id)));
        Assert.Null(Change(cluster, MembershipChange.Remove(followers[1].Id)));
        Write(cluster);
    }

    [Fact]
    public void Two_concurrent_removals_are_checked_one_after_the_other()
    {
        SimulatedCluster cluster = Settled(1, members: 4);
        SimulatedNode[] followers = Followers(cluster);
        followers[0].Crash();
        SimulatedMembership[] wishes = [.. followers[1..].Select(node => cluster.Leader!.Change(MembershipChange.Remove(node.Id)))];
        cluster.RunUntil(() => wishes.All(wish => wish.IsOver));
        Assert.Equal([null, RaftKvError.UnhealthyCluster], wishes.Select(wish => wish.Failure?.Error));
        Write(cluster);
    }

    [Fact]
    public void A_forced_removal_completes_when_the_dead_voter_returns()
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode[] followers = Followers(cluster);
        followers[0].Crash();
        Assert.Equal(WriteOutcome.Unknown, Change(cluster, MembershipChange.Remove(followers[1].Id).Force())?.Outcome);
        // The two followers could otherwise elect a leader whose log lacks the removal.
        followers[1].Crash();
        followers[0].Start();
        Write(cluster);
        Assert.False(Members(cluster.Leader!).IsMember(followers[1].Id));
    }

    [Fact]
    public void A_sole_voter_continues_when_its_new_witness_starts_late()
    {
        SimulatedCluster cluster = Settled(1, members: 1);
        SimulatedNode witness = cluster.AddNode();
        witness.Crash();
        Assert.Equal(WriteOutcome.Unknown, Change(cluster, MembershipChange.AddWitness(witness.Id, SimulatedCluster.AddressOf(witness.Id)))?.Outcome);
        witness.Start();
        Write(cluster);
        Assert.True(Members(cluster.Leader!).IsWitness(witness.Id));
    }

    [Fact]
    public void A_conditional_promotion_succeeds_only_once_the_learner_has_caught_up()
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode learner = cluster.AddNode();
        learner.Crash();
        Assert.Null(Change(cluster, MembershipChange.AddLearner(New, SimulatedCluster.AddressOf(New))));
        Assert.Equal(RaftKvError.LearnerNotReady, Change(cluster, MembershipChange.PromoteIfCaughtUp(New))?.Error);
        learner.Start();
        cluster.RunUntil(() => IsReady(learner));
        cluster.Run(500_000);
        Assert.Null(Change(cluster, MembershipChange.PromoteIfCaughtUp(New)));
        cluster.RunUntil(() => Members(learner).IsVoter(New));
    }
}
