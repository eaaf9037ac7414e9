using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Leases;

/// <summary>When leases end, in virtual time.</summary>
public sealed class LeaseTimeTests
{
    private const string Key = "k";

    // An election, and what clocks run apart.
    private const double Slack = 4;

    [Fact]
    public void A_lease_survives_while_it_is_renewed_and_then_expires_on_time() => Rounds.Run(5, random =>
    {
        StoreWorld world = new(random.NextUInt64());
        SimulatedNode leader = world.Cluster.Leader!;
        SimulatedNode other = world.Cluster.Nodes.First(node => node != leader);
        Hang(world, other, seconds: 3);

        double kept = 0;
        for (int i = 0; i < 10; i++)
        {
            kept = world.Seconds;
            world.Run(world.Store(i % 2 == 0 ? other : leader).Leases.KeepAliveAsync(1));
            world.Cluster.Run(1_500_000);
        }

        Assert.InRange(world.UntilGone(other, Key), kept + 2.9, kept + 3 + 1);
    });

    [Fact]
    public void A_leader_change_neither_shortens_nor_restarts_a_lease() => Rounds.Run(5, random =>
    {
        StoreWorld world = new(random.NextUInt64());
        SimulatedNode leader = world.Cluster.Leader!;
        double granted = world.Seconds;
        Hang(world, leader, seconds: 40);

        world.Cluster.Run(35_000_000);
        leader.Crash();
        SimulatedNode next = world.NextLeader(leader);

        // An eighth of its time may have passed since the others were told.
        Assert.InRange(world.UntilGone(next, Key), granted + 39, granted + 40 + 5 + Slack);
    });

    [Fact]
    public void A_lease_renewed_just_before_a_leader_change_keeps_its_full_TTL() => Rounds.Run(5, random =>
    {
        StoreWorld world = new(random.NextUInt64());
        SimulatedNode leader = world.Cluster.Leader!;
        Hang(world, leader, seconds: 20);
        world.Cluster.Run(18_000_000);

        double kept = world.Seconds;
        world.Run(world.Store(leader).Leases.KeepAliveAsync(1));
        leader.Crash();
        SimulatedNode next = world.NextLeader(leader);

        Assert.InRange(world.UntilGone(next, Key), kept + 19, kept + 20 + Slack);
    });

    [Fact]
    public void A_lease_can_still_be_renewed_after_the_whole_cluster_was_paused() => Rounds.Run(5, random =>
    {
        StoreWorld world = new(random.NextUInt64());
        SimulatedNode leader = world.Cluster.Leader!;
        Hang(world, leader, seconds: 3);
        SimulatedNode other = world.Cluster.Nodes.First(node => node != leader);

        world.Cluster.Run(2_600_000);

        // All stand still, as when the lid of a laptop is closed: nobody else can lead.
        foreach (SimulatedNode node in world.Cluster.Nodes)
            node.Pause();
        world.Cluster.Run(60_000_000);
        foreach (SimulatedNode node in world.Cluster.Nodes)
            node.Resume();

        Assert.Equal(1, world.Run(world.Store(other).Leases.KeepAliveAsync(1)).Id);
    });

    [Fact]
    public void A_leader_that_was_replaced_while_paused_expires_no_leases() => Rounds.Run(5, random =>
    {
        StoreWorld world = new(random.NextUInt64());
        SimulatedNode former = world.Cluster.Leader!;
        Hang(world, former, seconds: 5);
        former.Pause();
        SimulatedNode leader = world.NextLeader(former);

        for (int i = 0; i < 6; i++)
        {
            world.Run(world.Store(leader).Leases.KeepAliveAsync(1));
            world.Cluster.Run(1_000_000);
        }
        former.Resume();
        world.Cluster.Run(2_000_000);

        Assert.Equal(1, world.Run(world.Store(leader).Leases.KeepAliveAsync(1)).Id);
        Assert.NotNull(world.Run(world.Store(leader).GetAsync(Key)));
    });

    private static void Hang(StoreWorld world, SimulatedNode node, int seconds)
    {
        KeyValueStore store = world.Store(node);
        world.Run(store.Leases.GrantAsync(TimeSpan.FromSeconds(seconds), 1));
        world.Run(store.PutAsync(Key, "v", new PutOptions { Lease = 1 }));
    }
}
