using System.Net;
using System.Runtime.CompilerServices;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Integrations.Tests.Support;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Storage.Disk;
using RaftKv.Testing;
using RaftKv.Watch;

namespace RaftKv.Integrations.Tests;

/// <summary>Every feature that follows a range gets a change that happens during a fault. Source: docs/internals/architecture.md.</summary>
[Long]
public sealed class FollowerFaultTests : IAsyncDisposable
{
    private const string Tenant = "tenant/";

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(2);

    private readonly IPEndPoint[] _addresses = [.. FreePorts.Pick(3)];
    private readonly List<IHost> _servers = [];
    private readonly Stack<IAsyncDisposable> _open = [];

    public enum Access
    {
        Embedded,
        Client,
        PrefixedMember,
        PrefixedClient,
    }

    public static TheoryData<Access> All { get; } = [.. Enum.GetValues<Access>()];

    public async ValueTask DisposeAsync()
    {
        await StopServersAsync();
        foreach (IAsyncDisposable resource in _open)
            await resource.DisposeAsync();
    }

    [Theory, MemberData(nameof(All))]
    public Task Followers_catch_up_after_a_compaction(Access access) => LoseHistoryAsync(access, dropsValues: false);

    [Theory, MemberData(nameof(All))]
    public Task Followers_catch_up_after_values_were_dropped(Access access) => LoseHistoryAsync(access, dropsValues: true);

    [Theory, MemberData(nameof(All))]
    public async Task Followers_continue_after_their_member_is_cut_off(Access access)
    {
        MemoryCluster cluster = Keep(await MemoryCluster.StartAsync(3, leaseTime: null, RequestTimeout));
        KeyValueStore leader = await cluster.WaitForLeaderAsync();
        KeyValueStore[] members = [.. cluster.Members.OrderBy(member => member == leader)];

        await ChangeDuringFaultAsync(access, members, begin: () => cluster.Partition(members[0]), end: cluster.Heal);
    }

    [Theory, MemberData(nameof(All))]
    public async Task Followers_continue_after_their_members_disk_hangs(Access access)
    {
        using TemporaryFolder folder = new();
        using ManualResetEventSlim hangs = new(), goOn = new();
        using HangingDirectory disk = new(OsDirectory.Open(folder.Path), hangs, goOn) { IsRecursive = true };
        Dictionary<NodeId, EndPoint> addresses = FreePorts.Pick(3).Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item);
        await using KeyValueStore first = await OpenAsync(1, new MemoryDirectory());
        await using KeyValueStore second = await OpenAsync(2, new MemoryDirectory());
        await AllFollowers.RetryAsync(async () => await first.PutAsync("one of these two leads", ""));
        await using KeyValueStore hanging = await OpenAsync(3, disk);

        await ChangeDuringFaultAsync(access, [hanging, second, first], begin: () => disk.Hang = true, end: goOn.Set);

        Assert.True(hangs.IsSet);

        Task<KeyValueStore> OpenAsync(int id, IStorageDirectory storage) => KeyValueStore.OpenAsync(new()
        {
            Storage = storage, NodeId = new NodeId(id), Listen = (IPEndPoint)addresses[new NodeId(id)], Members = addresses,
            RequestTimeout = RequestTimeout,
        });
    }

    // An embedded store is restored only while its application is stopped.
    [Theory, InlineData(Access.Client), InlineData(Access.PrefixedClient)]
    public async Task Followers_load_the_keys_of_a_restored_cluster(Access access)
    {
        TestStore original = Keep(await TestStore.StartAsync());
        await using AllFollowers followers = await StartFollowersAsync(access, await ConnectAsync(access, original.Member), original.Member);
        KeyValueStore restored = Keep(await original.CopyAsync());

        await StopServersAsync();
        await followers.ChangeAsync(Confine(access, restored));
        await ServeAsync(0, restored);

        await followers.RequireChangeAsync();
    }

    [Theory, MemberData(nameof(All))]
    public async Task Followers_continue_after_a_decorator_has_thrown(Access access)
    {
        KeyValueStore member = Keep(await TestStore.OpenAsync());
        FailingStore decorator = new(await ConnectAsync(access, member));
        await using AllFollowers followers = await StartFollowersAsync(access, decorator, member);

        decorator.Before = static _ => throw new IOException("The decorator fails.");
        await followers.ChangeAsync(Confine(access, member));
        await Until.True(() => decorator.FailedWatchCount >= 7, "the watch of each follower has failed");
        await member.CompactAsync((await member.PutAsync("other", "")).Revision);
        decorator.Before = static _ => Task.CompletedTask;

        await followers.RequireChangeAsync();
    }

    private static bool IsRemote(Access access) => access is Access.Client or Access.PrefixedClient;

    private static bool IsPrefixed(Access access) => access is Access.PrefixedMember or Access.PrefixedClient;

    private static IKeyValueStore Confine(Access access, IKeyValueStore store) => IsPrefixed(access) ? store.WithPrefix(Tenant) : store;

    private static async Task<AllFollowers> StartFollowersAsync(Access access, IKeyValueStore store, KeyValueStore writer)
    {
        AllFollowers followers = new(Confine(access, store), isDecorated: store is FailingStore);
        await followers.StartAsync(Confine(access, writer));
        return followers;
    }

    private async Task LoseHistoryAsync(Access access, bool dropsValues)
    {
        MemoryCluster cluster = Keep(await MemoryCluster.StartAsync(3, leaseTime: null, RequestTimeout));
        KeyValueStore leader = await cluster.WaitForLeaderAsync();
        KeyValueStore member = cluster.Members.First(other => other != leader);
        if (dropsValues)
            await leader.DropOldValuesAsync(Encoding.UTF8.GetBytes((IsPrefixed(access) ? Tenant : "") + AllFollowers.Prefix), "\""u8.ToArray());
        await using AllFollowers followers = await StartFollowersAsync(access, await ConnectAsync(access, member), leader);

        await StopServersAsync();
        cluster.Partition(member);
        await followers.ChangeAsync(Confine(access, leader));
        if (!dropsValues)
            await leader.CompactAsync((await leader.PutAsync("other", "")).Revision);
        cluster.Heal();
        await ServeAsync(0, leader);

        await followers.RequireChangeAsync();
    }

    // The fault hits the first member. A client must get the change from another one while the fault lasts.
    private async Task ChangeDuringFaultAsync(Access access, KeyValueStore[] members, Action begin, Action end)
    {
        await using AllFollowers followers = await StartFollowersAsync(access, await ConnectAsync(access, members[0]), members[2]);
        await ServeAsync(1, members[1]);
        await ServeAsync(2, members[2]);
        begin();
        try
        {
            await followers.ChangeAsync(Confine(access, members[2]));
            if (IsRemote(access))
                await followers.RequireChangeAsync();
        }
        finally
        {
            end();
        }
        await followers.RequireChangeAsync();
    }

    // The client lists three servers, of which only this member's runs so far.
    private async Task<IKeyValueStore> ConnectAsync(Access access, KeyValueStore member)
    {
        if (!IsRemote(access))
            return member;
        await ServeAsync(0, member);
        RaftKvClientOptions options = new() { EndPoints = string.Join<IPEndPoint>(',', _addresses), RequestTimeout = RequestTimeout };
        return Keep(new RaftKvClient(options));
    }

    private async Task ServeAsync(int index, KeyValueStore member)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(member).AddEtcdApi().AddEtcdServer(_addresses[index]);
        _servers.Add(builder.Build());
        await _servers[^1].StartAsync();
    }

    private async Task StopServersAsync()
    {
        foreach (IHost server in _servers)
        {
            await server.StopAsync(new CancellationToken(canceled: true));
            await ((IAsyncDisposable)server).DisposeAsync();
        }
        _servers.Clear();
    }

    private T Keep<T>(T resource)
        where T : IAsyncDisposable
    {
        _open.Push(resource);
        return resource;
    }

    /// <summary>Also fails the batches of open watches.</summary>
    private sealed class FailingStore(IKeyValueStore store) : Interposed(store), IKeyValueStore
    {
        private readonly IKeyValueStore _store = store;
        private int _failedWatchCount;

        public int FailedWatchCount => Volatile.Read(ref _failedWatchCount);

        async IAsyncEnumerable<WatchBatch> IKeyValueStore.WatchAsync(
            KeyRange range, WatchOptions? options, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            await foreach (WatchBatch batch in _store.WatchAsync(range, options, cancellationToken))
            {
                try
                {
                    await Before("Batch");
                }
                catch (IOException)
                {
                    Interlocked.Increment(ref _failedWatchCount);
                    throw;
                }
                yield return batch;
            }
        }
    }
}
