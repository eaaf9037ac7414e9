using System.Diagnostics;
using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Coordination;
using RaftKv.Hosting.Settings;
using RaftKv.Hosting.Tests.Web;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests.Prefixes;

/// <summary>Source: docs/using/hosting.md, "Give each tenant a key prefix". Features behave as they do on the whole store.</summary>
public sealed class PrefixFeatureTests
{
    private const string Prefix = "tenants/7/";

    private static readonly byte[] Value = [1];
    private static readonly AsyncLocal<int> Request = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_put_and_127_grouped_items_commit_together_and_keep_their_order(bool isClient)
    {
        await using ServedStore served = await ServedStore.OpenAsync(isClient);
        IKeyValueStore tenant = served.Store.WithPrefix(Prefix);
        List<Operation> items = [];
        for (byte number = 0; number < 127; number++)
            items.Insert(0, await tenant.Queues.PrepareEnqueueAsync("q", new[] { number }, group: "g"));

        TransactionResult result = await tenant.TransactAsync(Transaction.Always([Operation.Put("order", ""), .. items]));

        Assert.Equal(128, result.Results.Count);
        Assert.Equal(await served.Member.CountAsync(KeyRange.All), await tenant.CountAsync(KeyRange.All));
        Assert.Equal(127, (await tenant.Queues.GetStatusAsync("q")).Depth);
        await using QueueItem first = (await tenant.Queues.TakeAsync("q"))!;
        Assert.Equal([126], first.Value.ToArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_item_in_a_transaction_keeps_its_trace(bool isClient)
    {
        await using ServedStore served = await ServedStore.OpenAsync(isClient);
        IKeyValueStore tenant = served.Store.WithPrefix(Prefix);
        using Activity request = new Activity("request").Start();
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == "RaftKv.Node",
            Sample = (ref options) => options.TraceId == request.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);

        string id = await tenant.TransactAsync(async transaction => await tenant.Queues.ScheduleAsync(transaction, "q", Value));

        Assert.Contains($"{request.TraceId}", (await tenant.GetAsync(new QueueKeyLayout("q").TraceContextKey(id)))!.ValueText);
    }

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 50)]
    public void Requests_that_each_add_the_prefix_share_their_writes_unless_there_is_a_decorator(bool isDecorated, int writes) =>
        SimulatedMember.Run(async world =>
        {
            IKeyValueStore store = isDecorated ? new PassThrough(world.Store) : world.Store;

            await Task.WhenAll(Enumerable.Range(1, 50).Select(async number =>
            {
                Request.Value = number;
                await store.WithPrefix("tenants/").WithPrefix("7/").Counters.AddAsync("hits");
            }));

            Assert.Equal(50, await world.Store.Counters.GetAsync($"{Prefix}hits"));
            Assert.Equal(writes, (await world.Store.RangeAsync(KeyRange.All)).Items.Single().Version);
        });

    [Fact]
    public void The_fast_paths_are_on_unless_a_decorator_is_on_either_side_of_the_prefix() => SimulatedMember.Run(async world =>
    {
        IKeyValueStore tenant = world.Store.WithPrefix(Prefix);
        IKeyValueStore[] decorated = [new PassThrough(tenant), new PassThrough(world.Store).WithPrefix(Prefix)];

        await (await tenant.Locks.AcquireAsync("l")).DisposeAsync();

        Assert.Equal(0, await world.Store.CountAsync(KeyRange.All));
        Assert.NotNull(StoreContext.Of(tenant).Shortcuts);
        Assert.Same(world.Store.WriteQueues, StoreContext.Of(tenant).WriteQueues);
        Assert.All(decorated, store => Assert.True(
            StoreContext.Of(store) is { Shortcuts: null, WriteQueues: null, KeyPrefix.Text: Prefix } context && context.Origin == world.Store));
    });

    [Fact]
    public void Each_prefix_has_its_own_locks_and_shares_them_with_the_whole_store() => SimulatedMember.Run(async world =>
    {
        await using LockHandle held = await world.Store.WithPrefix(Prefix).Locks.AcquireAsync("l");

        await using LockHandle? other = await world.Store.WithPrefix("tenants/8/").Locks.TryAcquireAsync("l");

        Assert.NotNull(other);
        Assert.Null(await world.Store.Locks.TryAcquireAsync($"{Prefix}l"));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_cursor_resumes_only_behind_the_same_prefix(bool isClient)
    {
        await using ServedStore served = await ServedStore.OpenAsync(isClient);
        (IKeyValueStore store, KeyRange keys) = (served.Store, KeyRange.Prefix("k"));
        await store.PutAsync($"{Prefix}k", "");
        string cursor = (await store.WithPrefix(Prefix).ReadFeedAsync(keys).FirstAsync()).Cursor;

        FeedEvent resumed = await new PassThrough(store.WithPrefix("tenants/")).WithPrefix("7/").ReadFeedAsync(keys, cursor).FirstAsync();

        Assert.Equal((FeedEventKind.Put, "k"), (resumed.Kind, resumed.KeyText));
        Assert.Equal(FeedEventKind.Reset, (await store.WithPrefix("tenants/8/").ReadFeedAsync(keys, cursor).FirstAsync()).Kind);
        Assert.Equal(FeedEventKind.Reset, (await store.ReadFeedAsync(keys, cursor).FirstAsync()).Kind);
        Assert.Equal(FeedEventKind.Reset, (await store.ReadFeedAsync(KeyRange.Prefix($"{Prefix}k"), cursor).FirstAsync()).Kind);
    }

    [Fact]
    public async Task A_watch_begins_when_it_is_created()
    {
        await using KeyValueStore member = await TestHost.OpenStoreAsync();
        IAsyncEnumerable<WatchBatch> watch = member.WithPrefix(Prefix).WatchAsync(KeyRange.All);

        await member.PutAsync($"{Prefix}k", "");

        Assert.Equal("k", (await watch.FirstAsync().AsTask().WaitAsync(Until.WaitLimit)).Events.Single().Current!.KeyText);
    }

    [Fact]
    public async Task An_empty_prefix_is_refused()
    {
        await using KeyValueStore member = await TestHost.OpenStoreAsync();

        Assert.Throws<ArgumentException>(() => member.WithPrefix(""));
        Assert.Throws<ArgumentException>(() => member.WithPrefix(Prefix).WithPrefix(""));
        Assert.Throws<ArgumentNullException>(() => member.WithPrefix(null!));
    }

    [Fact]
    public void The_store_does_not_keep_a_prefix_that_is_no_longer_used() => SimulatedMember.Run(async world =>
    {
        WeakReference tenant = await UseAsync(world.Store);
        await world.DelayAsync(30_000_000);

        GC.Collect();

        Assert.False(tenant.IsAlive);

        [MethodImpl(MethodImplOptions.NoInlining)]
        static async Task<WeakReference> UseAsync(KeyValueStore store)
        {
            IKeyValueStore tenant = store.WithPrefix(Prefix);
            await tenant.Counters.AddAsync("hits");
            await (await tenant.Locks.AcquireAsync("l")).DisposeAsync();
            return new WeakReference(tenant);
        }
    });

    [Fact]
    public async Task The_confidential_keys_of_an_application_behind_a_prefix_stay_hidden()
    {
        await using WebReplica replica = await WebReplica.StartAsync(
            static builder =>
            {
                builder.AddRaftKv(static options => (options.InMemory, options.RequestTimeout) = (true, Until.WaitLimit))
                    .AddDistributedCache().AddLiveConfiguration(builder.Configuration);
                builder.Services.AddSingleton(static provider => provider.GetRequiredService<KeyValueStore>().WithPrefix("app/"))
                    .AddSingleton(new ConfidentialPrefix("app/tokens/"));
            },
            static app => app.MapGet("/", static (HttpContext http, KeyValueStore member, string? prefix) =>
                TypedResults.ServerSentEvents((prefix is null ? member : member.WithPrefix(prefix)).StreamFeedAsync(KeyRange.All, http))));
        IServiceProvider services = replica.App.Services;
        await services.GetRequiredService<IDistributedCache>().SetStringAsync("1", "");
        foreach (string key in (string[])["app/a", "app/settings/Password", "app/tokens/1", "data-protection/1"])
            await services.GetRequiredService<KeyValueStore>().PutAsync(key, "1");

        Assert.Equal(["app/a"], await ListAsync("/"));
        Assert.Equal(["a"], await ListAsync("/?prefix=app/"));
        Assert.Empty(await ListAsync("/?prefix=data-"));
        Assert.Equal(["1"], await ListAsync("/?prefix=app/tokens/"));
        // The console and the etcd API hide these.
        Assert.Equal(["app/cache/", "app/tokens/"], services.GetServices<ConfidentialPrefix>().Select(static marked => marked.Prefix));
        Assert.Equal("app/settings/", services.GetRequiredService<LiveSettingsPrefix>().Prefix);

        async Task<IEnumerable<string>> ListAsync(string path)
        {
            List<SseItem<string>> snapshot = await replica.ListenAsync(path).TakeWhile(static item => item.EventType != "progress").ToListAsync();
            return snapshot.Skip(1).Select(static item => $"{JsonNode.Parse(item.Data)!["key"]}");
        }
    }
}
