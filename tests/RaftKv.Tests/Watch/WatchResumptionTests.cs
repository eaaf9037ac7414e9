using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Watch;

namespace RaftKv.Tests.Watch;

/// <summary>A watch goes on by itself whatever becomes of its member's state, in virtual time.</summary>
public sealed class WatchResumptionTests
{
    private const int Puts = 60;

    [Fact]
    public void A_watch_misses_nothing_when_its_member_installs_a_snapshot()
    {
        StoreWorld world = new(1, logBytesKeptMax: 0);
        SimulatedNode leader = world.Cluster.Leader!;
        SimulatedNode cut = world.Cluster.Nodes.First(node => node != leader);
        List<long> seen = [];
        _ = FollowAsync(world.Store(cut), seen);
        Put(world, leader, 1);
        world.Cluster.RunUntil(() => seen.Count == 1);

        world.Cluster.Network.Isolate(cut.Id, world.Cluster.Nodes.Select(node => node.Id));
        Put(world, leader, Puts);
        MvccStore before = Store(cut);
        world.Cluster.Network.Heal();
        Put(world, world.Cluster.Leader!, 1);

        world.Cluster.RunUntil(() => seen.Count == Puts + 2);
        Assert.NotSame(before, Store(cut));
        Assert.Equal(Enumerable.Range(2, Puts + 2).Select(revision => (long)revision), seen);
    }

    [Fact]
    public void A_watch_continues_after_its_member_is_rebuilt_and_the_leader_changes()
    {
        StoreWorld world = new(2, attestationTicks: 5);
        SimulatedNode leader = world.Cluster.Leader!;
        SimulatedNode odd = world.Cluster.Nodes.First(node => node != leader);
        List<long> seen = [];
        _ = FollowAsync(world.Store(odd), seen);
        Put(world, leader, 1);
        world.Cluster.RunUntil(() => seen.Count == 1);
        MvccStore before = Store(odd);
        using (MvccWriteTransaction batch = before.BeginWrite())
        {
            batch.BeginCommand();
            batch.Put("other"u8, "nobody wrote this"u8);
            batch.Commit(before.Applied);
        }
        world.Run(world.Store(leader).DeleteAsync("none"));
        world.Cluster.RunUntil(() => Store(odd) != before && odd.IsWorking);

        leader.Crash();
        SimulatedNode next = world.NextLeader(leader);
        Put(world, next, 3);

        world.Cluster.RunUntil(() => seen.Count == 4);
        Assert.Equal([2, 3, 4, 5], seen);
    }

    private static void Put(StoreWorld world, SimulatedNode node, int count)
    {
        for (int i = 0; i < count; i++)
            world.Run(world.Store(node).PutAsync("k", new string('v', 500)));
    }

    private static async Task FollowAsync(KeyValueStore store, List<long> seen)
    {
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.Single("k")))
            seen.AddRange(batch.Events.Select(change => change.Revision));
    }

    private static MvccStore Store(SimulatedNode node) => ((KeyValueStateMachine)node.Machine!).Store;
}
