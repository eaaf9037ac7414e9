using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client.Administration;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>A user with one prefix runs the client's features, on each kind of route to the server.</summary>
[Long]
public sealed class SharedServerTests
{
    private static readonly JsonTypeInfo<int> Number = JsonSerializerOptions.Default.GetTypeInfo<int>();

    [Theory, Slow]
    [InlineData("direct")]
    [InlineData("TCP balancer")]
    [InlineData("Traefik", Traits = ["Category", "External"])]
    [InlineData("grpc-proxy", Traits = ["Category", "External"])]
    public async Task Every_feature_works_for_a_user_with_one_prefix(string route)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using TcpRelay balancer = new(server.Port);
        await using ReverseProxy? proxy = route switch
        {
            "Traefik" => await ReverseProxy.StartTraefikAsync(server.Port),
            "grpc-proxy" => await ReverseProxy.StartGrpcProxyAsync(server.Port),
            _ => null,
        };
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        await root.PutAsync("other/secret", "1");
        string url = proxy?.Url ?? (route == "direct" ? server.Url : balancer.Url);
        await using RaftKvClient client = TestClient.Connect(url, static options => (options.User, options.Password) = ("app", Accounts.Password));

        Func<RaftKvClient, Task>[] uses = [UseKeysAsync, UseWatchesAsync, UseLeasesAsync, UseCoordinationAsync, UseBackgroundWorkAsync];
        foreach (Func<RaftKvClient, Task> use in uses)
            await use(client).WaitAsync(Until.WaitLimit);

        Assert.Equal(RaftKvError.AccessDenied, (await Assert.ThrowsAsync<RaftKvException>(async () => await client.GetAsync("other/secret"))).Error);
    }

    [External]
    [Theory]
    [InlineData("lock")]
    [InlineData("shared lock")]
    [InlineData("semaphore")]
    public async Task A_waiter_behind_a_caching_proxy_proceeds_when_a_direct_client_releases(string kind)
    {
        await using TestServer server = await TestServer.StartAsync();
        await using ReverseProxy proxy = await ReverseProxy.StartGrpcProxyAsync(server.Port);
        await using RaftKvClient direct = TestClient.Connect(server.Url);
        await using RaftKvClient proxied = TestClient.Connect(proxy.Url);
        Interposed waiter = new(proxied);
        LockOptions options = new() { TimeToLive = TimeSpan.FromHours(1), WaitTimeout = Until.WaitLimit, Shared = kind == "shared lock" };
        LockHandle held = await direct.Locks.AcquireAsync("lock", new LockOptions { TimeToLive = options.TimeToLive });
        Task waiting = kind == "semaphore"
            ? waiter.Semaphores.AcquireAsync("lock", 1, options).AsTask()
            : waiter.Locks.AcquireAsync("lock", options).AsTask();
        await Until.True(() => waiter.Calls.Contains("Watch"), "the waiter has read the wait queue");

        await held.ReleaseAsync();

        await waiting;
        Assert.InRange(waiter.Calls.Count, 1, 20);
    }

    [External]
    [Fact]
    public async Task Live_settings_behind_a_caching_proxy_load_when_the_cached_revision_is_compacted()
    {
        await using TestServer server = await TestServer.StartAsync();
        await using ReverseProxy proxy = await ReverseProxy.StartGrpcProxyAsync(server.Port);
        await using RaftKvClient direct = TestClient.Connect(server.Url);
        await using RaftKvClient proxied = TestClient.Connect(proxy.Url);
        await proxied.RangeAsync(KeyRange.Prefix("settings/"));
        await direct.PutAsync("settings/title", "old");
        await direct.CompactAsync((await direct.PutAsync("settings/title", "new")).Revision);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        new RaftKvBuilder(builder.Services.AddSingleton<IKeyValueStore>(proxied)).AddLiveConfiguration(builder.Configuration);
        using IHost host = builder.Build();

        await host.StartAsync();

        await Until.True(() => builder.Configuration["title"] == "new", "the setting has arrived");
        await host.StopAsync();
    }

    [Fact]
    public async Task A_client_with_a_wrong_password_pauses_its_logins_and_recovers_when_the_password_is_right()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        ManualTime time = new();
        RaftKvClientOptions options = TestClient.Options(server.Url);
        (options.User, options.Password, options.ConnectTimeout) = ("app", "the new password", Until.WaitLimit);
        await using RaftKvClient client = new(options, channelFactory: null, time, metrics: null);

        for (int read = 0; read < 50; read++)
            Assert.Equal(RaftKvError.AccessDenied, (await Assert.ThrowsAsync<RaftKvException>(async () => await client.GetAsync("app/1"))).Error);
        await root.Administration.Users.ChangePasswordAsync("app", options.Password);
        time.Advance(TimeSpan.FromSeconds(1));

        Assert.Null(await client.GetAsync("app/1"));
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        Assert.Matches(
            "grpc_server_handled_total{grpc_code=\"InvalidArgument\",grpc_method=\"Authenticate\"[^}]*} 3\n",
            await http.GetStringAsync(new Uri($"{server.Url}/metrics")));
    }

    [Fact]
    public async Task With_JWTs_writes_succeed_while_an_administrator_changes_other_roles()
    {
        using TemporaryFolder files = new();
        string key = Path.Combine(files.Path, "secret");
        await File.WriteAllTextAsync(key, "a secret for the test");
        await using TestServer server = await TestServer.StartAsync($"--auth-token=jwt,sign-method=HS256,priv-key={key}");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        await using RaftKvClient client = Accounts.Connect(server, "app");
        UserAdministration users = root.Administration.Users;
        await users.AddRoleAsync("other");

        Task granting = GrantAsync();
        while (!granting.IsCompleted)
            await client.PutAsync("app/1", "1");

        await granting;
        Assert.NotNull(await client.GetAsync("app/1"));

        async Task GrantAsync()
        {
            for (int grant = 0; grant < 10; grant++)
                await users.GrantKeysAsync("other", KeyRange.Prefix($"other/{grant}/"), KeyAccess.Read);
        }
    }

    private static async Task UseKeysAsync(RaftKvClient client)
    {
        long revision = (await client.PutAsync("app/keys/1", "one")).Revision;
        Transaction change = Transaction.When(Compare.ModRevision("app/keys/1").Equal(revision)).Then(Operation.Put("app/keys/2", "two"));
        Assert.True((await client.TransactAsync(change)).Succeeded);
        Assert.Equal(["one", "two"], await client.EnumerateAsync(KeyRange.Prefix("app/keys/")).Select(static pair => pair.ValueText).ToListAsync());
        Assert.All(await Task.WhenAll(Enumerable.Range(0, 50).Select(async _ => await client.GetAsync("app/keys/1"))), Assert.NotNull);
        Assert.Equal(1, await client.UpdateAsync("app/number", Number, static old => old + 1));
        await client.DeleteAsync(KeyRange.Prefix("app/keys/"));
        Assert.Empty((await client.RangeAsync(KeyRange.Prefix("app/keys/"))).Items);
    }

    private static async Task UseWatchesAsync(RaftKvClient client)
    {
        // The mirrors start together and in the place of an ended watch, so that no order of the server's IDs is taken for granted.
        await client.PutAsync("app/ended", "");
        await client.WatchAsync(KeyRange.Single("app/ended"), new WatchOptions { FromRevision = 1 }).FirstAsync();
        string[] prefixes = ["app/a/", "app/b/", "app/c/"];
        Mirror[] mirrors = await Task.WhenAll(prefixes.Select(prefix => Mirror.OpenAsync(client, KeyRange.Prefix(prefix))));
        foreach (string prefix in prefixes)
            await client.PutAsync($"{prefix}1", "");
        foreach ((string prefix, Mirror mirror) in prefixes.Zip(mirrors))
        {
            await using (mirror)
            {
                await Until.True(() => mirror.Present.Items.Count > 0, "the mirror has a key");
                Assert.Equal([$"{prefix}1"], mirror.Present.Items.Keys);
            }
        }
    }

    private static async Task UseLeasesAsync(RaftKvClient client)
    {
        long lease = (await client.Leases.GrantAsync(Homes.LeaseTime)).Id;
        await client.PutAsync("app/leased", "", new PutOptions { Lease = lease });
        await client.Leases.KeepAliveAsync(lease);
        Assert.Single((await client.Leases.GetAsync(lease, withKeys: true))!.Keys);
        await client.Leases.RevokeAsync(lease);
        Assert.Null(await client.GetAsync("app/leased"));
        foreach (string key in (string[])["app/expiring/1", "app/expiring/2"])
            await client.PutAsync(key, "", new PutOptions { TimeToLive = Homes.LeaseTime });
        Assert.NotEqual(0, (await client.GetAsync("app/expiring/2"))!.Lease);
    }

    private static async Task UseBackgroundWorkAsync(RaftKvClient client)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        new RaftKvBuilder(builder.Services.AddSingleton<IKeyValueStore>(client))
            .UseWorkPrefix("app/")
            .AddDistributedCache("app/cache/")
            .AddView("app/view/", Number)
            .AddJob<Work>("tick", TimeSpan.FromSeconds(1))
            .AddQueueHandler<int, Work>("app/mails", Number, new() { TimeToLive = Homes.LeaseTime });
        using IHost host = builder.Build();
        await host.StartAsync();

        await client.Queues.EnqueueAsync("app/mails", 1, Number);
        await client.Queues.ScheduleAsync("app/mails", 2, Number, DateTimeOffset.UnixEpoch);
        PrefixView<int> view = host.Services.GetRequiredService<PrefixView<int>>();
        await view.WaitAsync(0);
        await Until.True(() => view.Current.Items.Keys.SequenceEqual(["item-1", "item-2", "job"]), "the items and the job are completed");
        IDistributedCache cache = host.Services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("page", "cached", new DistributedCacheEntryOptions { SlidingExpiration = Homes.LeaseTime });
        Assert.Equal("cached", await cache.GetStringAsync("page"));
        await host.StopAsync();
    }

    private static async Task UseCoordinationAsync(RaftKvClient client)
    {
        LockHandle first = await client.Locks.AcquireAsync("app/lock");
        ValueTask<LockHandle> waiting = client.Locks.AcquireAsync("app/lock");
        await first.DisposeAsync();
        await using LockHandle second = await waiting;
        Assert.True(second.FencingToken > first.FencingToken);
        await using SemaphoreHandle permit = await client.Semaphores.AcquireAsync("app/semaphore", 2);
        Assert.Equal(2, await client.Counters.AddAsync("app/counter", 2));
        await using ServiceRegistration registration = await client.Services.RegisterAsync("app/service", "here"u8.ToArray());
        Assert.Single(await client.Services.ListAsync("app/service"));
        await foreach (Leadership _ in client.Elections.LeadAsync("app/election", "me"u8.ToArray()))
        {
            Assert.Equal("me", (await client.Elections.GetLeaderAsync("app/election"))!.ValueText);
            break;
        }
    }

    internal sealed class Work : IQueueHandler<int>, IScheduledJob
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken)
        {
            delivery.CommitOnCompletion(Transaction.Always(Operation.Put($"app/view/item-{delivery.Value}", "1")));
            return Task.CompletedTask;
        }

        public Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            run.CommitOnCompletion(Transaction.Always(Operation.Put("app/view/job", "1")));
            return Task.CompletedTask;
        }
    }
}
