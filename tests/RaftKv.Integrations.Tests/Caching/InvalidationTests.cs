using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Hosting;
using RaftKv.Integrations.Tests.Support;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Testing;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace RaftKv.Integrations.Tests.Caching;

/// <summary>Replicas with a cache each. The backplane's timers advance only while a test waits for an eviction after a gap.</summary>
public sealed class InvalidationTests : IDisposable
{
    private static readonly HybridCacheEntryOptions ReadOnly = new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };
    private static readonly HybridCacheEntryOptions ForADay = new() { Expiration = TimeSpan.FromDays(1) };

    private readonly FakeTimeProvider _time = new();
    private readonly List<ServiceProvider> _replicas = [];

    public void Dispose() => _replicas.ForEach(replica => replica.Dispose());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Sets_and_removals_evict_only_the_affected_entries_on_other_replicas(bool isRemote)
    {
        await using TestStore test = await TestStore.StartAsync(isRemote);
        HybridCache[] caches = [await ReplicaAsync(test.Store), await ReplicaAsync(test.Store), await ReplicaAsync(test.Store)];
        long revision = test.Member.Status.Revision;
        foreach (HybridCache cache in caches)
            await FillAsync(cache, "set", "removed", "tagged", "kept");
        Assert.Equal(revision, test.Member.Status.Revision);

        await caches[0].SetAsync("set", "new");
        await caches[0].RemoveAsync("removed");
        await caches[0].RemoveByTagAsync("tag of tagged");

        foreach (HybridCache cache in caches)
        {
            await Until.True(async () => await PeekAsync(cache, "tagged") is null, "the last invalidation has arrived");
            Assert.Equal(cache == caches[0] ? "new" : null, await PeekAsync(cache, "set"));
            Assert.Null(await PeekAsync(cache, "removed"));
            Assert.Equal("old", await PeekAsync(cache, "kept"));
        }
        Assert.Single(await test.KeysAsync());
        await caches[0].RemoveByTagAsync("*");
        await Until.True(async () => await PeekAsync(caches[1], "kept") is null, "the wildcard has arrived");
    }

    [Fact]
    public async Task A_read_that_first_looks_up_a_tag_does_not_undo_its_concurrent_removal()
    {
        await using TestStore test = await TestStore.StartAsync();
        using PausingMemoryCache memory = new("tag of a");
        HybridCache cache = ReplicaWithMemory(test.Store, memory);
        await FillAsync(cache, "a");
        Task read = Task.Run(async () => await PeekAsync(cache, "a"));
        await Until.True(() => memory.HasPaused || read.IsCompleted, "the read creates the tag's entry");

        ValueTask removal = cache.RemoveByTagAsync("tag of a");
        memory.Resume();
        await Task.WhenAll(read, removal.AsTask());

        Assert.Null(await PeekAsync(cache, "a"));
    }

    [Theory]
    [InlineData("key", false)]
    [InlineData("key", true)]
    [InlineData("keys", false)]
    [InlineData("set", false)]
    [InlineData("set", true)]
    [InlineData("tag", false)]
    [InlineData("tag", true)]
    [InlineData("all", false)]
    [InlineData("all", true)]
    [InlineData("reset", true)]
    public async Task The_value_of_a_factory_that_overlaps_an_invalidation_is_not_served_afterwards(string invalidation, bool isOnOtherReplica)
    {
        await using TestStore test = await TestStore.StartAsync();
        HybridCache cache = await ReplicaAsync(test.Store);
        HybridCache sender = isOnOtherReplica ? await ReplicaAsync(test.Store) : cache;
        await FillAsync(cache, "marker");
        TaskCompletionSource<string> oldRead = new();
        ValueTask<string> overlapping = cache.GetOrCreateAsync("role", _ => new ValueTask<string>(oldRead.Task), ForADay, ["roles"]);

        await (invalidation switch
        {
            "key" => sender.RemoveAsync("role"),
            "keys" => sender.RemoveAsync(["other", "role"]),
            "set" => sender.SetAsync("role", "user"),
            "tag" => sender.RemoveByTagAsync("roles"),
            "all" => sender.RemoveByTagAsync("*"),
            _ => new ValueTask(test.Member.PutAsync(Assert.Single(await test.KeysAsync()), "unreadable").AsTask()),
        });
        await sender.RemoveAsync("marker");
        await Until.True(async () => await PeekAsync(cache, "marker") is null, "the invalidation has arrived");
        ValueTask<string> later = cache.GetOrCreateAsync("role", _ => ValueTask.FromResult("user"), ForADay);
        oldRead.SetResult("admin");

        Assert.Equal("admin", await overlapping);
        Assert.Equal("user", await later);
        Assert.Equal("user", await PeekAsync(cache, "role"));
    }

    [Fact]
    public async Task The_value_of_a_factory_is_cached_despite_invalidations_of_other_keys_and_tags()
    {
        await using TestStore test = await TestStore.StartAsync();
        (HybridCache cache, HybridCache sender) = (await ReplicaAsync(test.Store), await ReplicaAsync(test.Store));
        await FillAsync(cache, "marker");
        await cache.RemoveAsync("role");
        TaskCompletionSource<string> read = new();
        ValueTask<string> running = cache.GetOrCreateAsync("role", _ => new ValueTask<string>(read.Task), ForADay, ["roles"]);

        await cache.RemoveByTagAsync("role");
        await sender.RemoveAsync(["roles", "marker"]);
        await Until.True(async () => await PeekAsync(cache, "marker") is null, "the invalidations have arrived");
        read.SetResult("admin");
        await running;

        Assert.Equal("admin", await PeekAsync(cache, "role"));
    }

    [Fact]
    public async Task A_removal_while_the_value_of_a_factory_is_being_stored_removes_that_value()
    {
        await using TestStore test = await TestStore.StartAsync();
        using PausingMemoryCache memory = new("role");
        HybridCache cache = ReplicaWithMemory(test.Store, memory);
        Task fill = Task.Run(async () => await cache.GetOrCreateAsync("role", _ => ValueTask.FromResult("admin")));
        await Until.True(() => memory.HasPaused || fill.IsCompleted, "the value is being stored");

        ValueTask removal = cache.RemoveAsync("role");
        memory.Resume();
        await Task.WhenAll(fill, removal.AsTask());

        Assert.Null(await PeekAsync(cache, "role"));
    }

    [Fact]
    public async Task A_canceled_request_and_a_sender_with_a_slow_clock_still_invalidate()
    {
        await using TestStore test = await TestStore.StartAsync();
        (HybridCache sender, HybridCache receiver) = (await ReplicaAsync(test.Store), await ReplicaAsync(test.Store));
        await FillAsync(receiver, "a", "b");

        await sender.RemoveAsync("a", new CancellationToken(canceled: true)).AsTask().ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await Until.True(async () => await PeekAsync(receiver, "a") is null, "the removal has arrived");
        BackplaneMessage late = BackplaneMessage.CreateForEntrySet("other", "b", DateTime.UtcNow.AddHours(-1).Ticks);
        await test.Member.PutAsync(Assert.Single(await test.KeysAsync()), BackplaneMessage.ToByteArray(late));

        await Until.True(async () => await PeekAsync(receiver, "b") is null, "the set has arrived");
    }

    [Fact]
    [Long]
    public async Task A_partitioned_member_evicts_its_copy_after_the_partition()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync();
        KeyValueStore leader = await cluster.WaitForLeaderAsync();
        KeyValueStore follower = cluster.Members.First(member => member != leader);
        (HybridCache sender, HybridCache receiver) = (await ReplicaAsync(leader), await ReplicaAsync(follower));
        await FillAsync(receiver, "a");

        cluster.Partition(follower);
        await sender.RemoveAsync("a");
        await leader.CompactAsync((await leader.PutAsync("other", "")).Revision);
        Assert.Equal("old", await PeekAsync(receiver, "a"));
        cluster.Heal();

        await EvictedAsync(receiver, "a");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(9)]
    [InlineData(-1)]
    public async Task A_client_clears_its_cache_when_its_servers_return_with_a_different_history(int notifications)
    {
        await using TestStore test = await TestStore.StartAsync(isRemote: true);
        HybridCache receiver = await ReplicaAsync(test.Store);
        await FillAsync(receiver, "a", "seen");
        await (await ReplicaAsync(test.Member)).RemoveAsync("seen");
        await Until.True(async () => await PeekAsync(receiver, "seen") is null, "the watch runs");

        // The new history is shorter, as long, longer, or compacted like that of a restored cluster.
        KeyValueStore other = await TestStore.OpenAsync();
        HybridCache sender = await ReplicaAsync(other, warmsUp: false);
        long padding = test.Member.Status.Revision - 2;
        for (int put = 0; put < (notifications == -1 ? 20 : padding); put++)
            await other.PutAsync("other", "");
        for (int sent = 0; sent < notifications; sent++)
            await sender.RemoveAsync(sent == 0 ? "a" : "b");
        if (notifications == -1)
            await other.CompactAsync(other.Status.Revision);
        await test.ServeAsync(other);

        await EvictedAsync(receiver, "a");
        await FillAsync(receiver, "c");
        await sender.RemoveAsync("c");
        await EvictedAsync(receiver, "c");
    }

    [Fact]
    [Long]
    public async Task Entries_cached_while_the_cluster_is_unavailable_are_cleared_when_it_becomes_available()
    {
        await using TestStore test = await TestStore.StartAsync();
        Interposed store = new(test.Store) { Before = Interposed.NoLeader };
        HybridCache receiver = await ReplicaAsync(store, warmsUp: false);
        await FillAsync(receiver, "a");
        await (await ReplicaAsync(test.Store)).RemoveAsync("a");

        store.Before = _ => Task.CompletedTask;

        await EvictedAsync(receiver, "a");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_canceled_removal_without_quorum_applies_locally_at_once_and_on_other_replicas_later(bool byTag)
    {
        await using TestStore test = await TestStore.StartAsync();
        Interposed store = new(test.Store);
        HybridCache sender = await ReplicaAsync(store);
        // On the advancing clock, the receiver would take a briefly delayed watch for a stuck one, and clear its cache.
        HybridCache receiver = await ReplicaAsync(test.Store, time: new FakeTimeProvider());
        string[] keys = ["a", "b", "c", "d", "e"];
        await FillAsync(sender, keys);
        await FillAsync(receiver, [.. keys, "kept"]);
        TaskCompletionSource timeout = new();
        store.Before = call => call == "Put" ? timeout.Task : Task.CompletedTask;
        using CancellationTokenSource request = new();

        ValueTask removal =
            byTag ? sender.RemoveByTagAsync(keys.Select(key => $"tag of {key}"), request.Token) : sender.RemoveAsync(keys, request.Token);
        await request.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(removal.AsTask);
        await Assert.AllAsync(keys, async key => Assert.Null(await PeekAsync(sender, key)));
        store.Before = _ => Task.CompletedTask;
        timeout.SetFromTask(Interposed.NoLeader("Put"));
        await Assert.AllAsync(keys, key => EvictedAsync(receiver, key));
        Assert.Equal("old", await PeekAsync(receiver, "kept"));
    }

    [Fact]
    public async Task A_notification_that_can_never_be_sent_clears_all_replicas()
    {
        await using TestStore test = await TestStore.StartAsync();
        (HybridCache sender, HybridCache receiver) = (await ReplicaAsync(test.Store), await ReplicaAsync(test.Store));
        string key = new('k', 2 << 20);
        await FillAsync(receiver, key);

        await sender.RemoveAsync(key);

        await AdvanceUntilAsync(async () => await PeekAsync(receiver, key) is null, "the key is evicted");
    }

    [Fact]
    public async Task New_default_entry_options_apply_and_do_not_make_reads_send_notifications()
    {
        await using TestStore test = await TestStore.StartAsync();
        FusionCacheEntryOptions brief = new(TimeSpan.FromMilliseconds(30)) { AllowBackgroundBackplaneOperations = false };
        HybridCache cache = Build(test.Store, services => new RaftKvBuilder(services).AddHybridCache(options => options.DefaultEntryOptions = brief))
            .GetRequiredService<HybridCache>();

        await cache.GetOrCreateAsync("a", _ => ValueTask.FromResult("old"));

        Assert.Empty(await test.KeysAsync());
        await Until.True(async () => await PeekAsync(cache, "a") is null, "the entry has expired");
    }

    [Theory]
    [InlineData("")]
    [InlineData("text")]
    [InlineData("\0\u007f\u007f\u007f\u007f")]
    [InlineData(null)]
    public async Task An_unreadable_or_deleted_notification_clears_the_cache(string? value)
    {
        await using TestStore test = await TestStore.StartAsync();
        HybridCache receiver = await ReplicaAsync(test.Store);
        await FillAsync(receiver, "a");
        string key = Assert.Single(await test.KeysAsync());
        Assert.Equal("backplane/HybridCache.Backplane:v2", key);

        await (value is null ? test.Member.DeleteAsync(key).AsTask() : (Task)test.Member.PutAsync(key, value).AsTask());

        await Until.True(async () => await PeekAsync(receiver, "a") is null, "the cache is cleared");
    }

    [Fact]
    public async Task An_idle_connected_cache_keeps_its_entries()
    {
        await using TestStore test = await TestStore.StartAsync();
        Interposed store = new(test.Store);
        HybridCache cache = await ReplicaAsync(store);
        await FillAsync(cache, "a");

        await AdvanceUntilAsync(() => Task.FromResult(store.Calls.Count(call => call == "Get") >= 5), "the watch was checked several times");

        Assert.Equal("old", await PeekAsync(cache, "a"));
    }

    [Fact]
    public async Task With_a_distributed_cache_the_other_replicas_receive_the_new_value()
    {
        await using TestStore test = await TestStore.StartAsync();
        HybridCache[] caches = [.. Enumerable.Range(0, 2).Select(_ => Build(test.Store, services =>
        {
            new RaftKvBuilder(services).AddDistributedCache();
            services.AddFusionCache().WithSystemTextJsonSerializer().WithRegisteredDistributedCache().WithRaftKvBackplane().AsHybridCache();
        }).GetRequiredService<HybridCache>())];
        await FillAsync(caches[0], "a");
        await FillAsync(caches[1], "a");

        await caches[0].SetAsync("a", "new", ForADay);

        await Until.True(async () => await PeekAsync(caches[1], "a") == "new", "the new value has arrived");
    }

    [Fact]
    public async Task A_missing_store_is_refused_with_advice()
    {
        await using TestStore test = await TestStore.StartAsync();
        ServiceProvider lost = Build(test.Store, services => services.AddFusionCache().WithRaftKvBackplane(storeKey: "other"));

        Assert.Contains("Call AddRaftKv", Assert.Throws<InvalidOperationException>(lost.GetService<IFusionCache>).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_backplane_bounds_the_history_of_a_store_with_default_options(bool gotPeersLater)
    {
        MemoryDirectory disk = new();
        await (await TestStore.OpenAsync(disk)).DisposeAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.AddRaftKv(options =>
        {
            (options.Storage, options.RequestTimeout) = (disk, Until.WaitLimit);
            if (gotPeersLater)
                (options.Peers, options.Voters) = ($"{FreePorts.Pick(1)[0]}", 1);
        }).AddHybridCache();
        using IHost host = builder.Build();

        await host.StartAsync();

        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();
        await Until.True(async () => await store.Records.GetAsync("raftkv/bound-for-objects") is not null, "the history is bounded");
        await host.StopAsync();
    }

    [Fact]
    public async Task A_key_that_does_not_fit_within_the_size_limit_is_not_kept()
    {
        await using TestStore test = await TestStore.StartAsync(false);
        HybridCache cache = Build(test.Store, services => new RaftKvBuilder(services.AddMemoryCache(memory => memory.SizeLimit = 1)).AddHybridCache())
            .GetRequiredService<HybridCache>();

        WeakReference missedKey = await Task.Run(async () =>
        {
            string key = new('k', 10);
            await FillAsync(cache, key);
            return new WeakReference(key);
        });

        await Until.True(
            () =>
            {
                GC.Collect();
                return !missedKey.IsAlive;
            },
            "the key is collected");
    }

    private static async Task FillAsync(HybridCache cache, params string[] keys)
    {
        foreach (string key in keys)
            await cache.GetOrCreateAsync(key, _ => ValueTask.FromResult("old"), ForADay, [$"tag of {key}"]);
    }

    private static ValueTask<string?> PeekAsync(HybridCache cache, string key) =>
        cache.GetOrCreateAsync<string?>(key, _ => throw new InvalidOperationException("The flags disable the factory."), ReadOnly);

    private Task EvictedAsync(HybridCache cache, string key) =>
        AdvanceUntilAsync(async () => await PeekAsync(cache, key) is null, $"{key} is evicted");

    private Task AdvanceUntilAsync(Func<Task<bool>> condition, string what) => Until.True(
        () =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return condition();
        },
        what);

    private ServiceProvider Build(IKeyValueStore store, Action<IServiceCollection> addCache, TimeProvider? time = null)
    {
        ServiceCollection services = new();
        addCache(services.AddSingleton(store).AddSingleton(time ?? _time));
        _replicas.Add(services.BuildServiceProvider());
        return _replicas[^1];
    }

    private HybridCache ReplicaWithMemory(IKeyValueStore store, IMemoryCache memory) => Build(
        store,
        services => new RaftKvBuilder(services.AddSingleton(memory).Configure<MemoryCacheOptions>(options => options.SizeLimit = 1 << 20))
            .AddHybridCache())
        .GetRequiredService<HybridCache>();

    // On a busy machine the first connection is late, and then clears the cache. A notification that arrives shows that this is over.
    private async Task<HybridCache> ReplicaAsync(IKeyValueStore store, bool warmsUp = true, TimeProvider? time = null)
    {
        HybridCache cache = Build(store, services => new RaftKvBuilder(services).AddHybridCache(), time).GetRequiredService<HybridCache>();
        if (!warmsUp)
            return cache;
        await FillAsync(cache, "probe");
        byte[] removal = BackplaneMessage.ToByteArray(BackplaneMessage.CreateForEntryRemove("test", "probe", 1));
        await store.PutAsync("backplane/HybridCache.Backplane:v2"u8.ToArray(), removal);
        await Until.True(async () => await PeekAsync(cache, "probe") is null, "the replica is connected");
        return cache;
    }
}
