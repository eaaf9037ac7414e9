using RaftKv.Node.Tests.Support;
using RaftKv.Testing.World;
using static RaftKv.Node.Tests.Support.SimulatedList;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: docs/internals/members.md, ready.</summary>
public sealed class ReadinessTests
{
    [Fact]
    public void A_rollout_that_wipes_each_member_after_the_previous_one_is_ready_loses_nothing()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(20); seed++)
        {
            SimulatedCluster cluster = Settled(seed);
            foreach (SimulatedNode node in cluster.Nodes.Concat(cluster.Nodes))
            {
                node.Wipe();
                node.Start();
                cluster.RunUntil(() => IsReady(node));
                Assert.Equal(5, Commands(node));
                Assert.True(Members(node).IsVoter(node.Id));
            }
            Write(cluster);
        }
    }

    [Fact]
    public void A_restarted_member_is_ready_only_after_it_has_applied_the_writes_that_it_missed()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(20); seed++)
        {
            SimulatedCluster cluster = Settled(seed, commands: 0);
            SimulatedNode away = Followers(cluster)[0];
            away.Crash();
            Write(cluster, 20);
            away.Start();
            cluster.RunUntil(() => IsReady(away));
            Assert.Equal(20, Commands(away));
        }
    }

    [Fact]
    public void A_learner_is_ready_only_while_it_is_connected_and_caught_up()
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode learner = cluster.AddNode();
        cluster.Run(3_000_000);
        Assert.False(IsReady(learner));
        Assert.Null(Change(cluster, MembershipChange.AddLearner(learner.Id, SimulatedCluster.AddressOf(learner.Id))));
        cluster.RunUntil(() => IsReady(learner));

        cluster.Network.Cut(cluster.Leader!.Id, learner.Id);
        cluster.RunUntil(() => !IsReady(learner));
        Write(cluster, 5);
        cluster.Heal();
        cluster.RunUntil(() => IsReady(learner));
        Assert.Equal(10, Commands(learner));
    }

    [Fact]
    public void A_connected_member_that_falls_behind_is_not_ready_until_it_has_caught_up()
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode slow = Followers(cluster)[0];
        slow.Conditions.DiskHangs = true;
        Write(cluster, 5);
        cluster.RunUntil(() => !IsReady(slow));
        slow.EndHang();
        cluster.RunUntil(() => IsReady(slow));
        Assert.Equal(10, Commands(slow));
    }

    private static int Commands(SimulatedNode node) => ((ListMachine)node.Machine!).Commands.Length;
}
