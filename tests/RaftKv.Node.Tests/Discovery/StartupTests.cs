using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>The virtual time from the start of three replicas to their first write. An election timeout is at least a second.</summary>
public sealed class StartupTests
{
    public static TheoryData<ulong> Timings => [1, 2, 3];

    [Theory, MemberData(nameof(Timings))]
    public void Listed_peers_bootstrap_and_restart_without_waiting_for_a_timeout(ulong seed)
    {
        using PeersWorld world = new(seed) { ListedPeers = 3 };
        Start(world, [null, null, null]);
        long bootstrap = MillisToFirstWrite(world);
        world.UntilAllAreReady();

        Array.ForEach([.. world.Running], world.Crash);
        Start(world, [.. world.Cluster.Nodes]);
        long restart = MillisToFirstWrite(world);

        TestContext.Current.TestOutputHelper?.WriteLine($"bootstrap {bootstrap} ms, restart {restart} ms");
        Assert.InRange(bootstrap, 0, 1000);
        Assert.InRange(restart, 0, 700);
    }

    [Theory, InlineData(0), InlineData(1), InlineData(2)]
    public void A_bootstrap_waits_for_more_replicas_if_an_entry_of_Peers_can_represent_several(int entries)
    {
        using PeersWorld world = new(seed: 1) { ListedPeers = entries };
        Start(world, [null, null, null]);

        world.Run(1000);

        Assert.Empty(world.Foundings);
    }

    [Fact]
    public void A_follower_that_restarts_does_not_depose_the_leader()
    {
        using PeersWorld world = new(seed: 1) { ListedPeers = 3 };
        Start(world, [null, null, null]);
        world.UntilAllAreReady();
        SimulatedNode leader = world.Cluster.Leader!;
        Term term = leader.Driver!.Term;
        SimulatedReplica follower = world.Running.First(replica => replica.Node != leader);

        world.Crash(follower);
        world.Cuts.Add((leader.Id, follower.Node.Id));
        world.Start(follower.Node, follower.Address);
        world.Run(1000);

        Assert.All(world.Cluster.Nodes, node => Assert.Equal(term, node.Driver!.Term));
    }

    private static void Start(PeersWorld world, SimulatedNode?[] nodes)
    {
        foreach ((int index, SimulatedNode? node) in nodes.Index())
            world.Start(node, $"10.0.0.{index + 1}:7001");
        world.Discovery.Tick();
    }

    private static long MillisToFirstWrite(PeersWorld world)
    {
        long start = world.Cluster.NowMicros;
        world.UntilWritten(world.Running[^1], "the first write");
        return (world.Cluster.NowMicros - start) / 1000;
    }
}
