using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Testing;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>Source: docs/using/web-services.md, "Notice that a replica is cut off".</summary>
[Collection(nameof(WaitingTests))]
public sealed class LeaderRequirementTests
{
    private static readonly KeyRange Keys = KeyRange.Prefix("k/");
    private static readonly WatchOptions Requiring = new() { RequiresLeader = true };
    private static readonly JsonTypeInfo<int> Number = JsonSerializerOptions.Default.GetTypeInfo<int>();

    [Theory]
    [InlineData(Role.Leader)]
    [InlineData(Role.Follower)]
    public void Only_a_watch_that_requires_a_leader_ends_when_its_member_is_cut_off(Role role) => SimulatedMember.Run(3, null, async world =>
    {
        KeyValueStore store = world.Stores.First(member => member.Status.Role == role);
        Task patient = FirstAsync(store, null);
        Task requiring = FirstAsync(store, Requiring);
        await world.DelayAsync(30_000_000);
        Assert.False(requiring.IsCompleted);

        world.Cluster.Network.Isolate(store.Status.NodeId, world.Stores.Select(static member => member.Status.NodeId));
        long cutAt = world.Cluster.NowMicros;
        await world.UntilAsync(() => requiring.IsCompleted, "the watch ends");

        double timeout = new KeyValueStoreOptions().RequestTimeout.TotalSeconds;
        Assert.InRange((world.Cluster.NowMicros - cutAt) / 1e6, timeout - 1, timeout + 2);
        Assert.Equal(RaftKvError.NoLeader, Assert.IsType<RaftKvException>(requiring.Exception?.InnerException).Error);
        Assert.False(patient.IsCompleted);
    });

    [Fact]
    public void A_watch_that_requires_a_leader_continues_through_a_failover() => SimulatedMember.Run(3, null, async world =>
    {
        KeyValueStore follower = world.Stores.First(member => member != world.Store);
        Task requiring = FirstAsync(follower, Requiring);

        world.Cluster.Leader!.Crash();
        await world.DelayAsync(30_000_000);
        await follower.PutAsync("k/a", "1");

        await world.UntilAsync(() => requiring.IsCompleted, "the change arrives");
        Assert.True(requiring.IsCompletedSuccessfully);
    });

    [Long]
    [Fact]
    public async Task The_waits_and_feeds_of_a_member_that_is_cut_off_end_and_work_again_after_it_returns()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, null, TimeSpan.FromSeconds(3));
        KeyValueStore member = cluster.Members[0];
        await using PrefixView<int> view = await new PassThrough(member).OpenViewAsync("k/", Number);

        await RequireAllToEndAsync(member, view, () =>
        {
            cluster.Partition(member);
            return Task.CompletedTask;
        });

        cluster.Heal();
        long revision = (await (await cluster.WaitForLeaderAsync()).PutAsync("k/a", "1")).Revision;
        Assert.Equal(1, (await view.WaitAsync(revision, requiresLeader: true).WaitAsync(Until.WaitLimit)).Items["a"]);
    }

    [Long, Slow]
    [Theory]
    [MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task The_watches_waits_and_feeds_of_a_client_end_when_it_reaches_no_server(Home home)
    {
        await using TestServer server = home == Home.Etcd ? await RealEtcd.StartAsync() : await TestServer.StartProcessAsync([]);
        await using RaftKvClient client = TestClient.Connect(server.Url, static options => options.RequestTimeout = TimeSpan.FromSeconds(3));
        await using PrefixView<int> view = await client.OpenViewAsync("k/", Number);

        await RequireAllToEndAsync(client, view, server.KillAsync);
    }

    [Fact]
    public async Task Cancellation_keeps_its_meaning_and_a_watch_set_refuses_the_option()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit });
        using CancellationTokenSource cancellation = new();
        using WatchSet watches = store.OpenWatches();

        Task watching = store.WatchAsync(Keys, Requiring).FirstAsync(cancellation.Token).AsTask();
        await cancellation.CancelAsync();

        Assert.Equal(cancellation.Token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching)).CancellationToken);
        Assert.Throws<InvalidRequestException>(() => watches.Add(1, Keys, Requiring));
    }

    private static async Task RequireAllToEndAsync(IKeyValueStore store, PrefixView<int> view, Func<Task> cutOff)
    {
        await using Mirror mirror = await Mirror.OpenAsync(store, Keys);
        await using IAsyncEnumerator<FeedEvent> feed = store.ReadFeedAsync(Keys).GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync() && await feed.MoveNextAsync());
        long next = feed.Current.Revision + 1;

        await cutOff();
        Task[] waits =
        [
            FirstAsync(store, new WatchOptions { FromRevision = next, RequiresLeader = true }), view.WaitAsync(next, requiresLeader: true),
            mirror.WaitAsync(next, requiresLeader: true), DrainAsync(),
        ];

        foreach (Task wait in waits)
            Assert.Equal(RaftKvError.NoLeader, (await Assert.ThrowsAsync<RaftKvException>(() => wait.WaitAsync(Until.WaitLimit))).Error);

        async Task DrainAsync()
        {
            while (await feed.MoveNextAsync())
                Assert.Equal(FeedEventKind.Progress, feed.Current.Kind);
        }
    }

    private static async Task FirstAsync(IKeyValueStore store, WatchOptions? options) => await store.WatchAsync(Keys, options).FirstAsync();
}
