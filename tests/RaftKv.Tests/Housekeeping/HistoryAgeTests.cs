using RaftKv.Commands;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Housekeeping;

/// <summary><see cref="StoreOptionsBase.HistoryTimeMax"/> holds although no process runs for that long.</summary>
public sealed class HistoryAgeTests
{
    private const long Second = 1_000_000;
    private const int RetentionSeconds = 32;

    [Long]
    [Theory]
    [InlineData(1, 0)]
    [InlineData(1, RetentionSeconds)]
    [InlineData(3, 0)]
    public void History_is_compacted_by_age_although_all_members_keep_restarting(int members, int compactionIntervalSeconds)
    {
        StoreWorld world = CreateWorld(members, compactionIntervalSeconds);
        (double writtenAt, long revision) = (world.Seconds, Put(world));

        for (int restarts = 0; restarts < 10 && CompactedRevision(world) < revision; restarts++)
        {
            world.Cluster.Run(8 * Second);
            Assert.True(world.Seconds - writtenAt >= RetentionSeconds || CompactedRevision(world) < revision);
            Restart(world, downtimeMicros: 0);
        }

        Assert.Equal(revision, CompactedRevision(world));
        Assert.InRange(world.Seconds - writtenAt, RetentionSeconds, 2 * RetentionSeconds);
    }

    [Fact]
    public void The_downtime_of_a_single_member_counts_as_age()
    {
        StoreWorld world = CreateWorld(members: 1);
        long revision = Put(world);
        world.Cluster.Run(4 * Second);

        Restart(world, RetentionSeconds * Second);
        Put(world);
        world.Cluster.Run(4 * Second);

        Assert.Equal(revision, CompactedRevision(world));
    }

    [Fact]
    public void A_new_leader_whose_clock_is_ahead_does_not_compact_early()
    {
        StoreWorld world = CreateWorld(members: 3);
        Put(world);
        world.Cluster.Run(4 * Second);
        SimulatedNode leader = world.Cluster.Leader!;

        foreach (SimulatedNode node in world.Cluster.Nodes.ToArray())
        {
            node.Crash();
            node.Conditions.WallClockAheadMicros = 3600 * Second;
        }
        foreach (SimulatedNode node in world.Cluster.Nodes.Where(node => node != leader))
            Start(world, node);
        world.Cluster.Run(10 * Second);

        Assert.Equal(0, CompactedRevision(world));
    }

    [Fact]
    public void An_idle_store_stops_writing_once_its_history_is_compacted()
    {
        StoreWorld world = CreateWorld(members: 1);
        long revision = Put(world);
        world.Cluster.RunUntil(() => CompactedRevision(world) == revision);
        int commandCount = world.Cluster.History.Count;

        world.Cluster.Run(10 * Second);

        Assert.Equal(commandCount, world.Cluster.History.Count);
    }

    private static StoreWorld CreateWorld(int members, int compactionIntervalSeconds = 0) => new(
        seed: 1, members: members, format: MachineFormat.Newest, options: new KeyValueStoreOptions
        {
            HistoryTimeMax = TimeSpan.FromSeconds(RetentionSeconds),
            CompactionInterval = TimeSpan.FromSeconds(compactionIntervalSeconds),
        });

    private static long Put(StoreWorld world) => world.Run(world.Store(world.Cluster.Leader!).PutAsync("k", "v")).Revision;

    private static long CompactedRevision(StoreWorld world) => world.Store(world.Cluster.Leader!).Status.CompactedRevision;

    private static void Restart(StoreWorld world, long downtimeMicros)
    {
        List<SimulatedNode> all = [.. world.Cluster.Nodes];
        all.ForEach(static node => node.Crash());
        world.Cluster.Run(downtimeMicros);
        all.ForEach(node => Start(world, node));
        world.Cluster.RunUntil(() => world.Cluster.Leader is not null);
        world.Run(world.Store(world.Cluster.Leader!).ReadBarrierAsync());
    }

    private static void Start(StoreWorld world, SimulatedNode node)
    {
        node.Start();
        world.Store(node);
    }
}
