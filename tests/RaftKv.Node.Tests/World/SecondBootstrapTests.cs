using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;
using static RaftKv.Node.Tests.Support.SimulatedList;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: docs/internals/members.md, one cluster, one identity. The simulator fails a run that bootstraps a second cluster.</summary>
public sealed class SecondBootstrapTests
{
    [Long, Slow]
    [Theory]
    [InlineData(3, 2)]
    [InlineData(5, 3)]
    [InlineData(5, 4)]
    public void A_majority_with_empty_disks_does_not_bootstrap_while_a_survivor_responds(int members, int emptied)
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(30); seed++)
        {
            SimulatedCluster cluster = Settled(seed, members);
            cluster.Network.Faults = new NetworkFaults { LossChance = 0.05, RepeatChance = 0.05 };
            SimulatedNode[] empty = [.. cluster.Nodes.TakeLast(emptied)];
            Array.ForEach(empty, node => node.Wipe());
            foreach (SimulatedNode node in empty)
            {
                cluster.Run(cluster.Random.Next(2_000_000));
                node.Start();
            }
            cluster.Run(20_000_000);
            Assert.Null(cluster.Leader);
            Assert.All(cluster.Nodes, node => Assert.False(IsReady(node)));

            // A member that got a few entries from the last leader no longer reports an empty log. The advice then takes a minute to appear.
            cluster.RunUntil(() => empty.Any(node => node.Driver!.NotReadyReason!.Contains("--force-new-cluster", StringComparison.Ordinal)));
        }
    }

    [Fact]
    public void Members_that_come_back_empty_before_the_leader_steps_down_forget_it_and_all_advise_recovery()
    {
        SimulatedCluster cluster = Settled(1);
        SimulatedNode survivor = cluster.Leader!;
        foreach (SimulatedNode node in cluster.Nodes.Where(node => node != survivor))
        {
            node.Wipe();
            node.Start();
        }
        cluster.RunUntil(() => cluster.Nodes.All(node => node.Driver?.Leader == survivor.Id));

        cluster.Run(10_000_000);

        Assert.All(cluster.Nodes, node => Assert.Equal(NodeId.None, node.Driver!.Leader));
        Assert.Contains("--force-new-cluster", survivor.Driver!.NotReadyReason, StringComparison.Ordinal);
        cluster.RunUntil(() => cluster.Nodes.All(node => node.Driver!.NotReadyReason!.Contains("--force-new-cluster", StringComparison.Ordinal)));
    }

    [Fact]
    public void Empty_members_name_the_survivor_and_keep_waiting_while_it_is_stopped_for_recovery()
    {
        SimulatedCluster cluster = WithSurvivorAlone();
        Assert.All(cluster.Nodes, node => Assert.Contains("stop member 1, recover", node.Driver!.NotReadyReason, StringComparison.Ordinal));
        cluster.Nodes[0].Crash();
        cluster.Run(30_000_000);
        Assert.Null(cluster.Leader);
    }

    [Fact]
    public void An_empty_member_does_not_advise_recovery_while_the_others_may_still_have_quorum()
    {
        SimulatedCluster cluster = Settled(1);
        cluster.Nodes[1].Crash();
        cluster.Nodes[2].Wipe();
        cluster.Run(5_000_000);
        cluster.Nodes[2].Start();
        cluster.Run(30_000_000);
        Assert.Contains("because member 1 has one", cluster.Nodes[2].Driver!.NotReadyReason, StringComparison.Ordinal);
        Assert.DoesNotContain("force-new-cluster", cluster.Nodes[2].Driver!.NotReadyReason, StringComparison.Ordinal);
        cluster.Run(40_000_000);
        Assert.Contains("force-new-cluster", cluster.Nodes[2].Driver!.NotReadyReason, StringComparison.Ordinal);
    }

    [Fact]
    public void Empty_members_bootstrap_again_once_the_survivor_is_empty_too()
    {
        SimulatedCluster cluster = WithSurvivorAlone();
        cluster.Nodes[0].Wipe();
        cluster.Nodes[0].Start();
        cluster.RunUntil(() => cluster.Nodes.All(IsReady));
    }

    [Fact]
    public void A_late_initial_member_votes_for_the_survivor_and_not_for_a_wiped_member()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(30); seed++)
        {
            SimulatedCluster cluster = new(new SimulatedClusterOptions { Seed = seed, Formats = Today, OpenMachine = (_, _) => new ListMachine() });
            cluster.Nodes[2].Wipe();
            Write(cluster, 3);
            cluster.Run(1_000_000);
            cluster.Nodes[1].Wipe();
            cluster.Run(5_000_000);
            cluster.Heal();
            cluster.RunUntil(() => cluster.Nodes.All(node => IsReady(node) && ((ListMachine)node.Machine!).Commands.Length == 3));
        }
    }

    [Fact]
    public void The_simulator_detects_a_second_cluster_that_is_bootstrapped_while_the_survivor_is_down()
    {
        List<string> found = [];
        for (ulong seed = 1; seed <= 10; seed++)
        {
            SimulatedCluster cluster = Settled(seed);
            cluster.Nodes[0].Crash();
            cluster.Nodes[1].Wipe();
            cluster.Nodes[2].Wipe();
            cluster.Nodes[1].Start();
            cluster.Nodes[2].Start();
            found.Add(Assert.Throws<SimulationException>(() => cluster.Run(30_000_000)).Message);
        }
        // In the other runs, two leaders in one term reveal it first.
        Assert.Contains(found, message => message.Contains("bootstraps a second cluster", StringComparison.Ordinal));
    }

    private static SimulatedCluster WithSurvivorAlone()
    {
        SimulatedCluster cluster = Settled(1, commands: 0);
        cluster.Nodes[1].Wipe();
        cluster.Nodes[2].Wipe();
        cluster.Run(5_000_000);
        cluster.Heal();
        cluster.Run(10_000_000);
        return cluster;
    }
}
