using RaftKv.Housekeeping;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Housekeeping;

/// <summary>What a leader does for the store by itself, in virtual time.</summary>
public sealed class MaintenanceSchedulerTests
{
    [Fact]
    public void The_history_keeps_the_configured_revisions_and_at_most_an_eighth_more()
    {
        const int Kept = 16;
        StoreWorld world = new(1, options: new KeyValueStoreOptions { HistoryRevisionsMax = Kept });
        for (int i = 0; i < 100; i++)
        {
            long revision = world.Run(world.Store(world.Cluster.Leader!).PutAsync("k", "v")).Revision;

            Assert.All(world.Cluster.Nodes, node => Assert.InRange(Store(node).CompactedRevision, 0, Math.Max(0, revision - Kept)));
        }

        world.Cluster.RunUntil(() => world.Cluster.Nodes.All(node => Store(node).Revision - Store(node).CompactedRevision <= Kept * 9 / 8));
    }

    [Fact]
    public void Compactions_run_no_more_often_than_their_interval()
    {
        StoreWorld world = new(1, options: new KeyValueStoreOptions { HistoryRevisionsMax = 4, CompactionInterval = TimeSpan.FromSeconds(30) });
        SimulatedNode leader = world.Cluster.Leader!;
        for (int burst = 0; burst < 2; burst++)
        {
            (long before, long revision) = (Store(leader).CompactedRevision, 0);
            for (int i = 0; i < 20; i++)
                revision = world.Run(world.Store(leader).PutAsync("k", "v")).Revision;
            world.Cluster.Run(15_000_000);
            Assert.Equal(before, Store(leader).CompactedRevision);
            world.Cluster.RunUntil(() => Store(leader).CompactedRevision == revision - 4, 17_000_000);
        }
    }

    [Fact]
    public void Old_history_is_compacted_on_time_after_a_leader_change()
    {
        StoreWorld world = new(2, options: new KeyValueStoreOptions { HistoryTimeMax = TimeSpan.FromSeconds(32) });
        SimulatedNode leader = world.Cluster.Leader!;
        long first = world.Run(world.Store(leader).PutAsync("k", "v")).Revision;
        world.Cluster.Run(20_000_000);
        long second = world.Run(world.Store(leader).PutAsync("k", "v")).Revision;
        leader.Crash();
        SimulatedNode next = world.NextLeader(leader);
        world.Cluster.Run(5_000_000);
        Assert.Equal(0, Store(next).CompactedRevision);

        world.Cluster.RunUntil(() => Store(next).CompactedRevision == first, 12_000_000);
        world.Cluster.RunUntil(() => Store(next).CompactedRevision == second, 25_000_000);
    }

    [Fact]
    public void A_divergence_without_a_majority_blocks_puts_until_the_members_agree_again()
    {
        KeyValueStoreOptions options = new() { AttestationInterval = TimeSpan.FromSeconds(1) };
        StoreWorld world = new(3, options: options, members: 2, attestationTicks: 10);
        SimulatedNode leader = world.Cluster.Leader!;
        world.Run(world.Store(leader).PutAsync("k", "v"));
        MvccStore odd = Store(leader);
        using (MvccWriteTransaction batch = odd.BeginWrite())
        {
            batch.BeginCommand();
            batch.Put("k"u8, "nobody wrote this"u8);
            batch.Commit(odd.Applied);
        }

        world.Cluster.RunUntil(() => world.Store(leader).Alarms.Current is [{ Kind: AlarmKind.Corrupt }]);
        RaftKvException refused = Assert.Throws<RaftKvException>(() => world.Run(world.Store(leader).PutAsync("k", "v")));
        Assert.Equal((RaftKvError.Storage, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));

        foreach (SimulatedNode node in world.Cluster.Nodes)
            Settle(Store(node));
        world.Cluster.RunUntil(() => world.Cluster.Nodes.All(node => world.Store(node).Alarms.Current.Count == 0));
        world.Run(world.Store(leader).PutAsync("k", "v"));
    }

    // An operator would replace one of the two.
    private static void Settle(MvccStore store)
    {
        while (store.Revision < 9)
        {
            using MvccWriteTransaction batch = store.BeginWrite();
            batch.BeginCommand();
            batch.Put("k"u8, "settled"u8);
            batch.Commit(store.Applied);
        }
        using MvccWriteTransaction last = store.BeginWrite();
        last.Compact(9);
        last.Commit(store.Applied);
    }

    private static MvccStore Store(SimulatedNode node) => ((KeyValueStateMachine)node.Machine!).Store;
}
