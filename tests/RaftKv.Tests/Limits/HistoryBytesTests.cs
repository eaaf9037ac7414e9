using System.Net;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Limits;

/// <summary>How much space old revisions take is known, bounded when asked for, and told when it is not.</summary>
public sealed class HistoryBytesTests
{
    private const int Megabyte = 1024 * 1024;
    private const string PredatesPeers = "raftkv/older-than-peers";

    [Long]
    [Theory]
    [InlineData(2, 200)]
    [InlineData(4, 200)]
    [InlineData(4, 5000)]
    [InlineData(5, 5000)]
    public void The_measured_history_size_approximates_what_a_compaction_frees(int format, int valueBytes)
    {
        using MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions());
        Write(store, batch => batch.RaiseFormat(format));
        for (int i = 0; i < 3000; i++)
            Write(store, batch => batch.Put([1, (byte)(i % 10)], Incompressible.Bytes(valueBytes)));
        long used = store.UsedBytes;
        long measured;
        using (MvccReadTransaction view = store.BeginRead())
            measured = view.MeasureHistory(1, long.MaxValue, out _);

        Write(store, batch => batch.Compact(batch.Revision));
        while (store.CompactionPending)
            store.Tidy();

        Assert.InRange((double)measured / (used - store.UsedBytes), format == 2 ? 0.45 : 0.8, 1.1);
    }

    [Long]
    [Fact]
    public void The_history_stays_within_HistoryBytesMax_after_a_leader_change()
    {
        const int ValueBytes = 32 * 1024;
        StoreWorld world = new(1, options: new KeyValueStoreOptions { HistoryBytesMax = Megabyte });
        SimulatedNode leader = world.Cluster.Leader!;
        for (int round = 0; round < 2; round++)
        {
            for (int i = 0; i < 100; i++)
                world.Run(world.Store(leader).PutAsync("k"u8.ToArray(), Incompressible.Bytes(ValueBytes)));
            world.Cluster.Run(3_000_000);

            KeyValueStoreStatus status = world.Store(leader).Status;
            Assert.InRange((status.Revision - status.CompactedRevision) * ValueBytes, Megabyte * 3 / 4, Megabyte);
            if (round > 0)
                continue;
            leader.Crash();
            leader = world.NextLeader(leader);
        }
    }

    [Long]
    [Fact]
    public async Task An_oversized_history_is_logged_once_and_the_warning_lasts_until_compaction()
    {
        LineLogger log = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            Storage = new SimulatedDisk(new SplittableRandom(1)).Root,
            RequestTimeout = OneMember.RequestTime,
            LoggerFactory = log,
            HistoryBytesMax = 0,
        });
        for (int i = 0; i < 70; i++)
            await store.PutAsync("k"u8.ToArray(), Incompressible.Bytes(Megabyte));

        await Until.True(() => log.Lines.Any(line => line.Contains("HistoryBytesMax", StringComparison.Ordinal)), "it is logged");
        Assert.Contains("HistoryBytesMax", store.Status.HistoryWarning, StringComparison.Ordinal);
        Assert.Equal(0, store.Status.CompactedRevision);
        await store.CompactAsync(store.Status.Revision);

        await Until.True(() => store.Status.HistoryWarning is null, "the warning ends");
        Assert.Single(log.Lines, line => line.Contains("HistoryBytesMax", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("founded by peers", true)]
    [InlineData("grown", false, Traits = ["Category", "Long"])]
    [InlineData("grown, and the first member has left", false, Traits = ["Category", "Long"])]
    public async Task Peers_give_the_default_history_bound_only_to_a_cluster_that_they_bootstrap(string story, bool isBounded)
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        KeyValueStoreOptions alone = new() { DataDirectory = folder.Path, HistoryBytesMax = 0 };
        if (story == "grown")
            await (await KeyValueStore.OpenAsync(alone)).DisposeAsync();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(WithPeers(folder, address));
        if (story == "grown")
            await Until.True(async () => await store.Records.GetAsync(PredatesPeers) is not null, "it is on record");
        else if (!isBounded)
            await store.Records.ChangeAsync([new RecordChange { Name = PredatesPeers }]);
        await store.WaitForLeaderAsync();

        // As with a large store.
        await Until.True(
            () =>
            {
                store.HistoryMonitor.MeasureIfStoreIsLarge(usedBytes: 1L << 30);
                return store.HistoryMonitor.BytesMax == (isBounded ? 256 * Megabyte : 0);
            },
            "the bound is known");
        Assert.Equal(isBounded, await store.Records.GetAsync(PredatesPeers) is null);

        await store.Records.ChangeAsync([store.HistoryMonitor.Policy.CreateDefaultHistoryLimitRecord(usedBytes: 0)!]);
        await Until.True(
            () => store.HistoryMonitor.Policy.ReadLimitBytes() == 256 * Megabyte, "an object or an integration has bounded the small store");
    }

    [Long]
    [Theory]
    [InlineData(7)]
    [InlineData(202612270001)]
    [InlineData(20261227000001)]
    public async Task A_store_that_is_given_Peers_later_keeps_its_history_whatever_its_member_ID(long id)
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        KeyValueStoreOptions unlimited = new() { DataDirectory = folder.Path, NodeId = new NodeId(id), HistoryBytesMax = 0 };
        await using (KeyValueStore alone = await KeyValueStore.OpenAsync(unlimited))
        {
            // Leaves the directory as earlier releases did, without a record.
            alone.HistoryMonitor.Policy.IsDecisionRecorded = true;
            await alone.WaitForLeaderAsync();
        }

        await using KeyValueStore store = await KeyValueStore.OpenAsync(WithPeers(folder, address));

        Assert.Equal(0, store.HistoryMonitor.Policy.ReadLimitBytes());
        await Until.True(async () => await store.Records.GetAsync(PredatesPeers) is not null, "the decision is recorded");
    }

    [Long]
    [Fact]
    public async Task A_cluster_without_Peers_whose_IDs_look_generated_records_that_it_predates_Peers()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = new SimulatedDisk(new SplittableRandom(1)).Root,
            NodeId = new NodeId(202612270001),
            RequestTimeout = OneMember.RequestTime,
        });

        await Until.True(async () => await store.Records.GetAsync(PredatesPeers) is not null, "the decision is recorded");
    }

    [Long]
    [Fact]
    public async Task A_cluster_bootstrapped_through_Peers_keeps_the_default_bound_after_a_restart()
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        await using (KeyValueStore first = await KeyValueStore.OpenAsync(WithPeers(folder, address)))
            await first.PutAsync("k", "v");

        await using KeyValueStore store = await KeyValueStore.OpenAsync(WithPeers(folder, address));

        Assert.Equal(256 * Megabyte, store.HistoryMonitor.Policy.ReadLimitBytes());
        Assert.Null(store.HistoryMonitor.Policy.PendingRecordCommand);
    }

    private static KeyValueStoreOptions WithPeers(TemporaryFolder folder, IPEndPoint address) =>
        new() { DataDirectory = folder.Path, Listen = address, Peers = address.ToString(), Voters = 1, RequestTimeout = OneMember.RequestTime };

    private static void Write(MvccStore store, Action<MvccWriteTransaction> change)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        change(batch);
        batch.Commit(default);
    }
}
