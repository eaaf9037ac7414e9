using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Hosting;
using RaftKv.Integrations.Tests.Support;
using ZiggyCreatures.Caching.Fusion;

namespace RaftKv.Integrations.Tests.Caching;

/// <summary>What a replica does to recover from an outage affects only that replica.</summary>
public sealed class RecoveryTests : IAsyncLifetime
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 5).Select(index => $"key {index}")];
    private static readonly FusionCacheEntryOptions OnlyMemory = new() { SkipDistributedCacheRead = true };

    private readonly FakeTimeProvider _time = new();
    private readonly List<ServiceProvider> _replicas = [];
    private TestStore _test = null!;

    public async ValueTask InitializeAsync() => _test = await TestStore.StartAsync();

    public async ValueTask DisposeAsync()
    {
        _replicas.ForEach(replica => replica.Dispose());
        await _test.DisposeAsync();
    }

    [Long]
    [Theory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public async Task Reconnecting_preserves_fail_safe_values_and_the_entries_of_other_replicas(
        bool sharesValues, bool isCompacted)
    {
        (Interposed link, IFusionCache away, IFusionCache other) = await StartAsync(sharesValues);

        await DuringOutageAsync(link, isCompacted, () => other.RemoveAsync("changed"));
        if (isCompacted)
            await AdvanceUntilAsync(async () => await CountCopiesAsync(away) == 0, "the replica has invalidated its copies");
        await Until.True(async () => !await HasCopyAsync(away, "changed"), "the replica has recovered");
        long revision = _test.Member.Status.Revision;

        Assert.Equal(isCompacted ? 0 : Keys.Length, await CountCopiesAsync(away));
        foreach (string key in Keys)
        {
            await away.TryGetAsync<string>(key);
            Assert.Equal("old", await away.GetOrSetAsync<string>(key, _ => throw new IOException("The database is down.")));
        }
        Assert.Equal(revision, _test.Member.Status.Revision);
        Assert.Equal(Keys.Length, await CountCopiesAsync(other));
    }

    [Theory]
    [InlineData("clear")]
    [InlineData("expire")]
    [InlineData("tag")]
    public async Task A_replica_that_cannot_catch_up_does_not_load_shared_values_that_were_invalidated_meanwhile(string invalidation)
    {
        (Interposed link, IFusionCache away, IFusionCache other) = await StartAsync(sharesValues: true);

        await DuringOutageAsync(
            link, isCompacted: true,
            () => invalidation == "tag" ? other.RemoveByTagAsync("tag") : other.ClearAsync(allowFailSafe: invalidation == "expire"));

        await AdvanceUntilAsync(async () => await away.GetOrSetAsync(Keys[0], "new") == "new", "the factory has run");
    }

    [Fact]
    public async Task A_notification_resent_after_an_outage_evicts_only_its_own_key()
    {
        (Interposed link, IFusionCache away, IFusionCache other) = await StartAsync(sharesValues: false);

        await DuringOutageAsync(link, isCompacted: false, () => away.RemoveAsync("changed"));
        await AdvanceUntilAsync(async () => (await _test.KeysAsync()).Length > 0, "the notification is stored");
        await Until.True(async () => !await HasCopyAsync(other, "changed"), "the removal has arrived");

        Assert.Equal((Keys.Length, Keys.Length), (await CountCopiesAsync(away), await CountCopiesAsync(other)));
    }

    [Fact]
    public async Task A_memory_cache_configured_after_the_backplane_stores_entries_under_their_original_keys()
    {
        ServiceCollection services = new();
        Interposed store = new(_test.Store);
        services.AddSingleton<IKeyValueStore>(store).AddMemoryCache().AddFusionCache().WithRaftKvBackplane()
            .WithOptions(new FusionCacheOptions()).WithRegisteredMemoryCache();
        await using ServiceProvider replica = services.BuildServiceProvider();
        IFusionCache cache = replica.GetRequiredService<IFusionCache>();
        await Until.True(() => store.Calls.Contains("Watch"), "the replica is connected");

        await cache.SetAsync("a", "value");

        Assert.True(replica.GetRequiredService<IMemoryCache>().TryGetValue("a", out _));
    }

    private static async Task<bool> HasCopyAsync(IFusionCache cache, string key) => (await cache.TryGetAsync<string>(key, OnlyMemory)).HasValue;

    private static async Task<int> CountCopiesAsync(IFusionCache cache) =>
        (await Task.WhenAll(Keys.Select(key => HasCopyAsync(cache, key)))).Count(has => has);

    private async Task<(Interposed Link, IFusionCache Away, IFusionCache Other)> StartAsync(bool sharesValues)
    {
        Interposed link = new(_test.Store);
        IFusionCache[] caches =
            [await ReplicaAsync(link, sharesValues, _time), await ReplicaAsync(new Interposed(_test.Store), sharesValues, new FakeTimeProvider())];
        foreach (IFusionCache cache in caches)
        {
            foreach (string key in Keys.Append("changed"))
                await cache.GetOrSetAsync(key, "old", options => options.SkipBackplaneNotifications = true, tags: ["tag"]);
            Assert.Equal(Keys.Length, await CountCopiesAsync(cache));
        }
        return (link, caches[0], caches[1]);
    }

    private async Task<IFusionCache> ReplicaAsync(Interposed store, bool sharesValues, TimeProvider time)
    {
        ServiceCollection services = new();
        services.AddSingleton<IKeyValueStore>(_test.Store).AddKeyedSingleton<IKeyValueStore>("link", store).AddSingleton(time);
        IFusionCacheBuilder cache = services.AddFusionCache().WithRaftKvBackplane("link").WithOptions(options => options.EnableAutoRecovery = false)
            .WithDefaultEntryOptions(entry => entry.SetDuration(TimeSpan.FromHours(1)).SetFailSafe(true).AllowBackgroundBackplaneOperations = false);
        if (sharesValues)
        {
            new RaftKvBuilder(services).AddDistributedCache();
            cache.WithSystemTextJsonSerializer().WithRegisteredDistributedCache();
        }
        _replicas.Add(services.BuildServiceProvider());
        IFusionCache built = _replicas[^1].GetRequiredService<IFusionCache>();
        await Until.True(() => store.Calls.Contains("Watch"), "the replica is connected");
        return built;
    }

    private async Task DuringOutageAsync(Interposed link, bool isCompacted, Func<ValueTask> change)
    {
        link.Before = Interposed.NoLeader;
        int attempts = link.Calls.Count(call => call == "Range");
        await AdvanceUntilAsync(() => Task.FromResult(link.Calls.Count(call => call == "Range") > attempts), "the replica tries to reconnect");
        await change();
        if (isCompacted)
            await _test.Member.CompactAsync((await _test.Member.PutAsync("other", "")).Revision);
        int watches = link.Calls.Count(call => call == "Watch");
        link.Before = _ => Task.CompletedTask;
        await AdvanceUntilAsync(() => Task.FromResult(link.Calls.Count(call => call == "Watch") > watches), "the replica watches again");
    }

    // Do not wait with this for a notification: the replica would take a briefly delayed watch for a stuck one, and clear its cache.
    private Task AdvanceUntilAsync(Func<Task<bool>> condition, string what) => Until.True(
        () =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(250));
            return condition();
        },
        what);
}
