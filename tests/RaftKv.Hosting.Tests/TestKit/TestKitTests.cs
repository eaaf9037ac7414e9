using Medallion.Threading;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Coordination;
using RaftKv.Testing;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/testing-your-application.md.</summary>
public sealed class TestKitTests
{
    private static readonly TimeSpan TenSeconds = TimeSpan.FromSeconds(10);

    [Theory]
    [InlineData("Members", "1=orders-0.orders:7001,2=orders-1.orders:7001,3=orders-2.orders:7001")]
    [InlineData("Peers", "orders.shop.svc:7001")]
    public async Task InMemory_isolates_applications_and_writes_no_files_regardless_of_other_settings(string name, string value)
    {
        using TemporaryFolder folder = new();
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:InMemory"] = "true", [$"RaftKv:{name}"] = value, ["RaftKv:DataDirectory"] = "data", ["RaftKv:CertificateFile"] = "absent.pem",
            ["RaftKv:RequestTimeout"] = TestHost.RequestTime,
        };
        await using TestHost first = TestHost.Build(folder, settings, static builder => builder.AddRaftKv());
        await using TestHost second = TestHost.Build(folder, settings, static builder => builder.AddRaftKv());
        await Task.WhenAll(first.Host.StartAsync(), second.Host.StartAsync());

        await first.Store.PutAsync("k", "v");

        Assert.Null(await second.Store.GetAsync("k"));
        Assert.Empty(Directory.GetFileSystemEntries(folder.Path));
    }

    [Fact]
    public async Task A_memory_directory_keeps_its_data_across_reopening_and_allows_one_store_at_a_time()
    {
        KeyValueStoreOptions options =
            new() { Storage = new MemoryDirectory(), LogSegmentBytes = 65536, CheckpointBytes = 65536, RequestTimeout = Until.WaitLimit };
        string value = new('x', 10_000);
        await using (KeyValueStore before = await KeyValueStore.OpenAsync(options))
        {
            for (int i = 0; i < 100; i++)
                await before.PutAsync($"{i}", $"{Guid.NewGuid()}{value}");
            Assert.Equal(RaftKvError.DirectoryLocked, (await Assert.ThrowsAsync<RaftKvException>(() => KeyValueStore.OpenAsync(options))).Error);
        }

        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);

        Assert.Equal(100, (await store.RangeAsync(KeyRange.All)).Items.Count(pair => pair.ValueText.EndsWith(value, StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Advancing_a_fake_clock_expires_leases_locks_and_cache_entries(bool isService)
    {
        using TemporaryFolder folder = new();
        FakeTimeProvider time = new();
        await using TestHost host = await TestHost.StartAsync(folder, builder =>
        {
            if (isService)
                builder.Services.AddSingleton<TimeProvider>(time);
            builder.AddRaftKv(options => (options.InMemory, options.TimeProvider) = (true, isService ? TimeProvider.System : time))
                .AddDistributedCache().AddDistributedLocks();
        });
        KeyValueStore store = host.Store;
        IDistributedCache cache = host.Services.GetRequiredService<IDistributedCache>();
        IDistributedLock job = host.Services.GetRequiredService<IDistributedLockProvider>().CreateLock("job");
        await store.PutAsync("short", "", new() { Lease = (await store.Leases.GrantAsync(TenSeconds).AsTask().WaitAsync(Until.WaitLimit)).Id });
        await store.PutAsync("long", "", new() { Lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id });
        await cache.SetStringAsync("absolute", "a", new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TenSeconds });
        await cache.SetStringAsync("sliding", "s", new DistributedCacheEntryOptions { SlidingExpiration = TenSeconds });

        time.Advance(TimeSpan.FromSeconds(9));
        Assert.NotNull(await store.GetAsync("short"));
        Assert.Equal("as", await cache.GetStringAsync("absolute") + await cache.GetStringAsync("sliding"));

        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Null(await store.GetAsync("short"));
        Assert.Equal("s", await cache.GetStringAsync("absolute") + await cache.GetStringAsync("sliding"));

        await using LockHandle held = await store.Locks.AcquireAsync("report");
        await using IDistributedSynchronizationHandle handle = await job.AcquireAsync();
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(held.Lost.IsCancellationRequested);
        Assert.Null(await cache.GetStringAsync("sliding"));
        Assert.NotNull(await store.GetAsync("long"));
        await using IDistributedSynchronizationHandle? next = await job.TryAcquireAsync();
        Assert.NotNull(next);
    }

    [Long]
    [Fact]
    public async Task Lock_timeouts_and_loss_detection_work_while_a_fake_clock_is_frozen()
    {
        FakeTimeProvider time = new();
        await using KeyValueStore store = await TestHost.OpenStoreAsync(time);
        await using LockHandle held = await store.Locks.AcquireAsync("job");
        await store.PutAsync("k", "", new() { Lease = (await store.Leases.GrantAsync(TimeSpan.FromDays(300))).Id });

        Assert.Null(await store.Locks.AcquireOrDefaultAsync("job", new LockOptions { WaitTimeout = TimeSpan.FromMilliseconds(10) }));
        await store.DeleteAsync(KeyRange.Prefix("job/"));
        await Until.True(() => held.Lost.IsCancellationRequested, "the holder is told");

        time.Advance(TimeSpan.FromDays(365));
        Assert.Null(await store.GetAsync("k"));
    }

    [Long]
    [Fact]
    public async Task History_retention_of_a_single_member_follows_its_TimeProvider()
    {
        FakeTimeProvider time = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new() { Storage = new MemoryDirectory(), TimeProvider = time, HistoryTimeMax = TimeSpan.FromDays(1), RequestTimeout = Until.WaitLimit });
        await store.PutAsync("k", "old");
        await store.PutAsync("k", "new");

        await Until.True(
            () =>
            {
                time.Advance(TimeSpan.FromDays(1));
                return store.Status.CompactedRevision > 1;
            },
            "the history is compacted");
    }

    [Long]
    [Fact]
    public async Task Blocking_on_a_write_after_awaiting_a_follower_read_does_not_deadlock()
    {
        MemoryCluster cluster = await MemoryCluster.StartAsync(members: 3, leaseTime: null, Until.WaitLimit);
        KeyValueStore leader = await cluster.WaitForLeaderAsync();

        // A pool thread has no synchronization context, so the caller continues wherever the library lets it.
        await Task.Run(async () =>
        {
            for (int round = 0; round < 20; round++)
            {
                foreach (KeyValueStore follower in cluster.Members.Where(member => member != leader))
                {
                    await follower.GetAsync("k");
                    follower.PutAsync("k", $"{round}").AsTask().GetAwaiter().GetResult();
                }
            }
        }).WaitAsync(Until.WaitLimit);

        Assert.Equal(40, (await leader.GetAsync("k"))!.Version);

        // Not in a using block: a blocked member would keep a failed test from ending.
        await cluster.DisposeAsync();
    }

    [Long]
    [Fact]
    public async Task Advancing_the_clock_from_a_pool_thread_expires_keys_in_a_cluster_immediately()
    {
        FakeTimeProvider time = new();
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(members: 3, time, Until.WaitLimit);

        await Task.Run(async () =>
        {
            foreach (KeyValueStore member in Enumerable.Repeat(cluster.Members, 5).SelectMany(static members => members))
            {
                await member.PutAsync("leased", "", new() { Lease = (await member.Leases.GrantAsync(TenSeconds)).Id });
                await member.PutAsync("expiring", "", new() { TimeToLive = TenSeconds });
                Assert.NotNull(await member.GetAsync("expiring"));

                time.Advance(2 * TenSeconds);

                Assert.Equal(0, await member.CountAsync(KeyRange.All));
            }
        }).WaitAsync(Until.WaitLimit);
    }

    [Long]
    [Fact]
    public async Task A_memory_cluster_stays_available_through_a_partition_and_restarts()
    {
        FakeTimeProvider time = new();
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(members: 3, time, Until.WaitLimit);
        KeyValueStore first = await cluster.WaitForLeaderAsync();
        await using LockHandle held = await first.Locks.AcquireAsync("job");

        cluster.Partition(first);
        KeyValueStore second = await cluster.WaitForLeaderAsync();
        await second.PutAsync("k", "during");
        Assert.NotSame(first, second);
        Assert.Null(await first.GetAsync("k", new ReadOptions { Serializable = true }));
        Assert.Null(await second.Locks.TryAcquireAsync("job"));

        await Until.True(
            async () =>
            {
                time.Advance(TimeSpan.FromMinutes(1));
                return await second.CountAsync(KeyRange.Prefix("job/")) == 0;
            },
            "the lock is free");
        Assert.True(held.Lost.IsCancellationRequested);

        cluster.Heal();
        await cluster.StopAsync(second);
        await (await cluster.WaitForLeaderAsync()).PutAsync("l", "after");
        KeyValueStore again = await cluster.RestartAsync(second);
        await Until.True(async () => await again.CountAsync(KeyRange.All, new ReadOptions { Serializable = true }) == 2, "it has caught up");
        Assert.Contains(again, cluster.Members);
        Assert.Throws<ArgumentException>(() => cluster.Partition(second));
    }
}
