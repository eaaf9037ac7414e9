using RaftKv.Diagnostics;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using static RaftKv.Tests.Damage.DamagedHistoryStory;

namespace RaftKv.Tests.Damage;

/// <summary>A damaged old version does not stop a member that has the only copy of the data.</summary>
[Long]
public sealed class DamagedHistoryTests : IDisposable
{
    private const string Advice = "raftkv salvage";

    private readonly LineLogger _log = new();

    [Theory]
    [InlineData(1, null)]
    [InlineData(2, null)]
    [InlineData(3, MemberKind.Witness)]
    [InlineData(5, MemberKind.Learner)]
    public void The_only_voter_with_data_keeps_serving(ulong seed, MemberKind? other)
    {
        string? failure = Run(seed, other);

        Assert.True(failure is null, failure);
    }

    [Fact]
    public void A_member_with_other_voters_is_rebuilt_when_its_sweep_meets_the_damage()
    {
        using DamagedHistoryStory story = new(seed: 1, MemberKind.Voter);
        MvccStore damaged = story.Machine.Store;

        _ = story.Store.CompactAsync(story.Store.Status.Revision).AsTask();

        story.Cluster.RunUntil(() => story.Machine.Store != damaged);
        story.CheckService("after the rebuild");
        Assert.Empty(story.Machine.Store.Check().Defects);
    }

    [Fact]
    public void A_wait_for_the_sweep_fails_with_the_damage()
    {
        using DamagedHistoryStory story = new(seed: 1);
        story.Compact();

        RaftKvException error = Assert.Throws<RaftKvException>(() => story.Await(story.Store.WaitForCompactionSweepAsync(default)));

        Assert.Equal((RaftKvError.Storage, WriteOutcome.Applied), (error.Error, error.Outcome));
        Assert.Matches($"store.db.*offset [0-9]+.*{Advice}", error.Message);
    }

    [Fact]
    public void An_erasure_reports_the_damage_as_its_failure()
    {
        using DamagedHistoryStory story = new(seed: 1);
        story.Compact();

        ErasureStatus status = story.Await(story.Store.EraseAsync());

        Assert.False(status.IsComplete);
        Assert.Contains(Advice, Assert.Single(status.Members).Failure);
        story.CheckService("after the erasure");
    }

    [Fact]
    public void A_put_to_a_full_store_fails_with_the_damage_instead_of_waiting_for_the_sweep()
    {
        using DamagedHistoryStory story = new(seed: 1, quotaBytes: 2 << 20);
        // This record enables the default history limit, with which writers wait for a compaction.
        story.Await(story.Store.Records.ChangeAsync([new() { Name = "raftkv/bound-for-objects" }]).AsTask());
        byte[] value = new byte[64 << 10];
        story.Cluster.Random.NextBytes(value);
        long sentAt = 0;

        RaftKvException error = Assert.Throws<RaftKvException>(() =>
        {
            for (int i = 0; i < 100; i++)
            {
                story.Cluster.Run(200_000);
                sentAt = story.Cluster.NowMicros;
                story.Await(story.Store.PutAsync("large", value).AsTask());
            }
        });

        Assert.Equal(RaftKvError.NoSpace, error.Error);
        Assert.Contains(Advice, error.Message);
        Assert.InRange(story.Cluster.NowMicros - sentAt, 0, 2_000_000);
    }

    [Theory]
    [InlineData(Keys / 2)]
    [InlineData(Keys - 1)]
    public async Task A_forced_survivor_serves_all_keys_and_the_advised_salvage_keeps_them(int victim)
    {
        SimulatedDisk disk = await CreateDamagedAsync(ValueOf("old", victim));

        StoreRecovery.ForceNewCluster(disk.Root, "forced");

        await using (KeyValueStore survivor = await KeyValueStore.OpenAsync(OptionsOf(disk, "forced")))
        {
            await AssertAllAsync(survivor, "new");
            await PutAllAsync(survivor, "later");
            await Until.True(() => _log.Warnings.Any(line => line.EventId == 57 && line.Text.Contains(Advice)), "the log names salvage");
            ClusterFacts facts = ClusterFacts.Parse(await survivor.Diagnostics.CollectAsync(withHashes: false));
            Finding finding = Assert.Single(ClusterDiagnoser.Evaluate(facts, null), finding => finding.Check == CheckNames.Hash);
            Assert.Contains(Advice, finding.NextStep);
            Assert.DoesNotContain("empty directory", finding.NextStep);
        }
        (SimulatedDisk copy, SimulatedDisk target) = (new(new SplittableRandom(2)), new(new SplittableRandom(3)));
        StoreSalvage.Copy(disk.Root.OpenDirectory("store"), copy.Root);
        StoreRecovery.Restore(OptionsOf(target, "salvaged"), new MemoryStream(copy.ReadFile(MvccStore.FileName)));
        await using KeyValueStore salvaged = await KeyValueStore.OpenAsync(OptionsOf(target, "salvaged"));
        await AssertAllAsync(salvaged, "later");
        await salvaged.WaitForCompactionSweepAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task Forcing_a_new_cluster_replays_a_compaction_that_meets_the_damage()
    {
        SimulatedDisk disk = await CreateDamagedAsync(ValueOf("old", Keys / 2));
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(OptionsOf(disk, "first")))
        {
            await store.CompactAsync(2 * Keys);
            await PutAllAsync(store, "later");
            await PutAllAsync(store, "last");
            disk = disk.CopyWithOnlyFlushedData();
        }

        StoreRecovery.ForceNewCluster(disk.Root, "forced");

        await using KeyValueStore survivor = await KeyValueStore.OpenAsync(OptionsOf(disk, "forced"));
        await AssertAllAsync(survivor, "last");
    }

    [Fact]
    public async Task A_write_that_needs_a_damaged_page_stops_the_only_member_and_names_salvage()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(OptionsOf(await CreateDamagedAsync(ValueOf("new", 0)), "first"));

        RaftKvException error = await Assert.ThrowsAsync<RaftKvException>(() => PutAllAsync(store, "later"));

        Assert.Contains(Advice, error.Message);
    }

    public void Dispose() => _log.Dispose();

    private static async Task PutAllAsync(KeyValueStore store, string generation)
    {
        for (int key = 0; key < Keys; key++)
            await store.PutAsync($"key/{key:d3}", ValueOf(generation, key));
    }

    private static async Task AssertAllAsync(KeyValueStore store, string generation) => Assert.Equal(
        Enumerable.Range(0, Keys).Select(key => ValueOf(generation, key)),
        (await store.RangeAsync(KeyRange.All)).Items.Select(item => item.ValueText));

    private async Task<SimulatedDisk> CreateDamagedAsync(string value)
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(OptionsOf(disk, "first")))
        {
            await PutAllAsync(store, "old");
            await PutAllAsync(store, "new");
        }
        Flip(disk, value);
        return disk;
    }

    private KeyValueStoreOptions OptionsOf(SimulatedDisk disk, string clusterId) => new()
    {
        Storage = disk.Root,
        ClusterId = clusterId,
        LogSegmentBytes = 1 << 20,
        RequestTimeout = OneMember.RequestTime,
        LoggerFactory = _log,
    };
}
