using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: docs/internals/members.md, mixed versions: a quorum of its initial members gives a new cluster its format and identity.</summary>
public sealed class LateInitialMemberTests
{
    private static readonly LogFormat Newest = new(3, 2);
    private static readonly LogFormatRange Today = new(LogFormat.First, Newest);
    private static readonly LogFormatRange Former = new(LogFormat.First, new LogFormat(3, 1));

    [Fact]
    public void Two_of_three_initial_members_establish_the_format_and_identity_without_the_third()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(20); seed++)
        {
            SimulatedCluster cluster = WithoutThird(seed);
            cluster.RunUntil(() => cluster.Nodes.Take(2).All(HasEverything));
            cluster.Nodes[2].Start();
            cluster.RunUntil(() => cluster.Nodes.All(node => HasEverything(node) && node.Driver!.Status.Configuration.Incarnations.Length == 3));
        }
    }

    [Fact]
    public void A_late_initial_member_with_an_older_build_stops_and_joins_after_an_upgrade()
    {
        SimulatedCluster cluster = WithoutThird(1);
        SimulatedNode third = cluster.Nodes[2];
        cluster.RunUntil(() => cluster.Nodes.Take(2).All(HasEverything));
        third.Formats = Former;
        third.Start();
        cluster.RunUntil(() => third.Driver!.StopReason is not null);
        Assert.Equal(RaftKvError.FormatNotSpoken, third.Driver!.StopReason!.Error);
        third.Exit();
        third.Formats = Today;
        third.Start();
        cluster.RunUntil(() => HasEverything(third));
    }

    [Fact]
    public void An_initial_member_with_an_older_build_delays_the_format_even_while_it_is_down()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(20); seed++)
        {
            SimulatedCluster cluster = WithoutThird(seed);
            SimulatedNode third = cluster.Nodes[2];
            third.Formats = Former;
            third.Start();
            cluster.RunUntil(() => cluster.Nodes.All(node => node.Driver!.Status.Configuration.Incarnations.Length == 3));
            third.Crash();
            cluster.Run(10_000_000);
            Assert.Equal(1, cluster.Leader!.Driver!.Status.Configuration.Format.Machine);
        }
    }

    [Fact]
    public void Initial_members_that_do_not_activate_formats_keep_the_oldest()
    {
        SimulatedCluster cluster = WithoutThird(1, raises: false);
        cluster.Run(20_000_000);
        Assert.Equal(LogFormat.First, cluster.Leader!.Driver!.Status.Configuration.Format);
    }

    private static bool HasEverything(SimulatedNode node) => node.Driver!.ActiveFormat == Newest && node.Driver.Status.Configuration.Identity != 0;

    private static SimulatedCluster WithoutThird(ulong seed, bool raises = true)
    {
        SimulatedCluster cluster = new(
            new SimulatedClusterOptions { Seed = seed, Formats = Today, RaisesFormat = raises, OpenMachine = (_, _) => new ListMachine() });
        cluster.Nodes[2].Wipe();
        return cluster;
    }
}
