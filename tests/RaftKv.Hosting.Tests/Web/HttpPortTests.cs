using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: <see cref="HttpPortExtensions.UseHttpPort"/>.</summary>
[Long]
public sealed class HttpPortTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, Slow]
    [InlineData(HttpProtocols.Http1AndHttp2, false)]
    [InlineData(HttpProtocols.Http1AndHttp2, true)]
    [InlineData(HttpProtocols.Http2, false)]
    [InlineData(HttpProtocols.Http2, true)]
    public async Task Member_traffic_bypasses_the_authorization_and_limits_of_the_application(HttpProtocols protocols, bool isHttps)
    {
        await using HttpCluster cluster = new(protocols, isHttps);

        await cluster.GrowAsync();

        long revision = (await cluster[3].PutAsync("k", "v", cancellationToken: Token)).Revision;
        await cluster[1].ReadBarrierAsync(Token);
        Assert.Equal(cluster[1].Hash(revision), cluster[3].Hash(revision));
    }

    [Theory]
    [InlineData(HttpProtocols.Http1)]
    [InlineData(HttpProtocols.Http2)]
    public async Task A_stopping_leader_finishes_its_requests_and_services_and_then_transfers_leadership(HttpProtocols protocols)
    {
        TaskCompletionSource arrived = new();
        int leader = 0;
        await using HttpCluster cluster = new(protocols)
        {
            Configure = (member, builder) =>
            {
                WaitForEver(builder);
                builder.Services.AddHostedService(
                    provider => new LastWrite(provider.GetRequiredService<IKeyValueStore>(), () => Task.FromResult(member == leader)));
            },
            Map = application => application.MapGet("/", async (IKeyValueStore store, IHostApplicationLifetime lifetime) =>
            {
                arrived.SetResult();
                await Until.True(() => lifetime.ApplicationStopping.IsCancellationRequested, "the application stops");
                await store.PutAsync("request", "v");
            }),
        };
        await cluster.StartInitialMembersAsync(3);
        await cluster.UntilThreeVoteAsync();
        leader = (int)(await cluster[1].WaitForLeaderAsync(Token)).Value;
        using HttpClient client = ClientFor(protocols);
        Task<string> response = client.GetStringAsync(new Uri($"http://{cluster.Addresses[leader - 1]}/"), Token);
        await arrived.Task.WaitAsync(Until.WaitLimit, Token);
        KeyValueStore stopped = cluster[leader];

        await cluster.StopAsync(leader).WaitAsync(Until.WaitLimit, Token);

        await response;
        Assert.NotEqual(Role.Leader, stopped.Status.Role);
        Assert.NotNull(await cluster[(leader % 3) + 1].GetAsync("request", cancellationToken: Token));
        Assert.NotNull(await cluster[(leader % 3) + 1].GetAsync("service", cancellationToken: Token));
    }

    [Theory, Slow]
    [InlineData(HttpProtocols.Http1)]
    [InlineData(HttpProtocols.Http2)]
    public async Task A_draining_replica_refuses_new_requests_and_is_reached_by_a_later_leader(HttpProtocols protocols)
    {
        TaskCompletionSource arrived = new(), closing = new(), released = new(), serviceStops = new(), serviceReleased = new();
        await using HttpCluster cluster = new(protocols)
        {
            Configure = (member, builder) =>
            {
                WaitForEver(builder);
                // The others restart while replica 3 drains, and stay for it until their own timeout ends.
                if (member == 3)
                    builder.Services.AddHostedService(provider => new LastWrite(provider.GetRequiredService<IKeyValueStore>(), PauseAsync));
                else
                    builder.Services.Configure<HostOptions>(static host => host.ShutdownTimeout = TimeSpan.FromSeconds(1));
            },
            Map = application =>
            {
                application.MapGet("/new", static () => "served");
                application.MapGet("/open", async (HttpContext context, IKeyValueStore store) =>
                {
                    context.Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>().ConnectionClosedRequested
                        .Register(closing.SetResult);
                    arrived.SetResult();
                    await released.Task;
                    await store.PutAsync("request", "v");
                });
            },
        };
        await cluster.StartInitialMembersAsync(3);
        await cluster.UntilThreeVoteAsync();
        using HttpClient client = ClientFor(protocols);
        Task<string> open = client.GetStringAsync(new Uri($"http://{cluster.Addresses[2]}/open"), Token);
        await arrived.Task.WaitAsync(Until.WaitLimit, Token);
        KeyValueStore draining = cluster[3];

        Task stopping = cluster.StopAsync(3);
        try
        {
            await closing.Task.WaitAsync(Until.WaitLimit, Token);
            await Assert.ThrowsAsync<HttpRequestException>(() => client.GetAsync(new Uri($"http://{cluster.Addresses[2]}/new"), Token));
            await RestartAsLeaderAsync(cluster, 1, draining);
            released.SetResult();
            await open;
            await serviceStops.Task.WaitAsync(Until.WaitLimit, Token);
            await RestartAsLeaderAsync(cluster, 2, draining);
        }
        finally
        {
            released.TrySetResult();
            serviceReleased.SetResult();
        }

        await stopping.WaitAsync(Until.WaitLimit, Token);
        Assert.NotNull(await cluster[1].GetAsync("request", cancellationToken: Token));
        Assert.NotNull(await cluster[1].GetAsync("service", cancellationToken: Token));
        using TcpClient late = new();
        await Assert.ThrowsAsync<SocketException>(() => late.ConnectAsync(cluster.Addresses[2], Token).AsTask());

        async Task<bool> PauseAsync()
        {
            serviceStops.SetResult();
            await serviceReleased.Task;
            return true;
        }
    }

    [Fact]
    public async Task A_draining_replica_closes_idle_connections_and_aborts_requests_at_the_shutdown_timeout()
    {
        TaskCompletionSource arrived = new();
        await using HttpCluster cluster = new()
        {
            Configure = static (_, builder) => WaitForEver(builder),
            Map = application => application.MapGet("/open", (HttpContext context) =>
            {
                arrived.SetResult();
                return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, context.RequestAborted);
            }),
        };
        await cluster.StartInitialMembersAsync(1);
        using HttpClient client = new();
        Task<string> open = client.GetStringAsync(new Uri($"http://{cluster.Addresses[0]}/open"), Token);
        await arrived.Task.WaitAsync(Until.WaitLimit, Token);
        using TcpClient idle = new();
        await idle.ConnectAsync(cluster.Addresses[0], Token);
        await idle.GetStream().WriteAsync("GET / HTTP/1.1\r\nHost: shop\r\n\r\n"u8.ToArray(), Token);
        using StreamReader response = new(idle.GetStream());
        Assert.Equal("HTTP/1.1 404 Not Found", await response.ReadLineAsync(Token));
        using CancellationTokenSource timeout = new();

        Task stopping = cluster.StopAsync(1, timeout.Token);

        await response.ReadToEndAsync(Token).WaitAsync(Until.WaitLimit, Token);
        Assert.False(open.IsCompleted);
        await timeout.CancelAsync();
        await Assert.ThrowsAsync<HttpRequestException>(() => open);
        await stopping.WaitAsync(Until.WaitLimit, Token);
    }

    [Fact]
    public async Task A_replica_whose_requests_exhaust_the_shutdown_timeout_still_hands_over_its_job()
    {
        TaskCompletionSource arrived = new();
        TaskCompletionSource[] leads = [new(), new(), new()];
        LastingJob[] jobs = new LastingJob[3];
        await using HttpCluster cluster = new()
        {
            Configure = (member, builder) =>
            {
                WaitForEver(builder);
                builder.Services.AddHostedService(
                    provider => jobs[member - 1] = new LastingJob(provider.GetRequiredService<IKeyValueStore>(), leads[member - 1]));
            },
            Map = application => application.MapGet("/open", (HttpContext context) =>
            {
                arrived.SetResult();
                return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, context.RequestAborted);
            }),
        };
        await cluster.StartInitialMembersAsync(3);
        await cluster.UntilThreeVoteAsync();
        await Until.True(() => leads.Any(static lead => lead.Task.IsCompleted), "a replica runs the job");
        int holder = Array.FindIndex(leads, static lead => lead.Task.IsCompleted);
        using HttpClient client = new();
        Task<string> open = client.GetStringAsync(new Uri($"http://{cluster.Addresses[holder]}/open"), Token);
        await arrived.Task.WaitAsync(Until.WaitLimit, Token);

        await cluster.StopAsync(holder + 1, new CancellationToken(canceled: true)).WaitAsync(Until.WaitLimit, Token);

        await Assert.ThrowsAsync<HttpRequestException>(() => open);
        await Until.True(() => leads.Count(static lead => lead.Task.IsCompleted) == 2, "another replica runs the job");
        // While there is still a quorum.
        await Task.WhenAll(jobs.Select(static job => job.StopAsync(Token)));
    }

    [Fact]
    public async Task A_web_server_registered_later_does_not_wait_for_member_connections_at_shutdown()
    {
        await using HttpCluster cluster = new()
        {
            Configure = static (_, builder) =>
            {
                WaitForEver(builder);
                builder.WebHost.UseKestrel();
            },
        };
        await cluster.StartInitialMembersAsync(3);
        await cluster.UntilThreeVoteAsync();
        int leader = (int)(await cluster[1].WaitForLeaderAsync(Token)).Value;
        KeyValueStore stopped = cluster[leader];

        await cluster.StopAsync(leader).WaitAsync(Until.WaitLimit, Token);

        Assert.NotEqual(Role.Leader, stopped.Status.Role);
    }

    [Fact]
    public async Task Replicas_discover_each_other_through_Peers_and_a_stopping_voter_hands_over_its_vote()
    {
        await using HttpCluster cluster = new();
        string peers = string.Join(',', cluster.Addresses.Take(3));
        for (int member = 1; member <= 4; member++)
        {
            await cluster.StartAsync(member, options => (options.Peers, options.ReplaceVoterAfter, options.StopTimeout) =
                (peers, TimeSpan.FromHours(1), member == 1 ? Until.WaitLimit : options.StopTimeout));
            if (member >= 3)
                await cluster.UntilThreeVoteAsync();
        }
        await cluster[4].PutAsync("k", "v", cancellationToken: Token);
        Assert.False(cluster.Reported("no other member here"));

        await cluster.StopAsync(1);

        await Until.True(
            () => cluster[4].Members.List().Any(member => member.NodeId == cluster[4].Status.NodeId && member.Kind == MemberKind.Voter), "it votes");
    }

    [Fact]
    public async Task Empty_members_do_not_bootstrap_beside_a_survivor_that_is_paused()
    {
        await using HttpCluster cluster = new();
        // A socket that only listens behaves like a paused process.
        using TcpListener paused = new(cluster.Addresses[0]);
        paused.Start();

        await cluster.StartInitialMemberAsync(2, 3);
        await cluster.StartInitialMemberAsync(3, 3);

        KeyValueStore[] empty = [cluster[2], cluster[3]];
        await Until.True(
            () => empty.All(static store => store.Leader is not null
                || store.Status.NotReadyReason?.Contains("one may exist at member 1", StringComparison.Ordinal) == true),
            "both wait for member 1");
        Assert.All(empty, static store => Assert.Null(store.Leader));
    }

    [Fact]
    public async Task A_member_with_another_secret_is_refused()
    {
        await using HttpCluster cluster = new()
        {
            Configure = static (member, builder) => builder.Services.Configure<RaftKvOptions>(options => options.SharedSecret += member),
        };

        await cluster.StartInitialMembersAsync(2);

        await cluster.UntilReportedAsync("it has another shared secret");
        Assert.False(cluster.Reported("accepted a connection from member"));
    }

    [Fact]
    public async Task A_peer_that_does_not_call_UseHttpPort_is_reported_in_the_log()
    {
        await using HttpCluster cluster = new()
        {
            Configure = static (member, builder) => builder.Services.Configure<RaftKvOptions>(options => options.InMemory = member == 2),
            Map = static _ => { },
        };

        await cluster.StartInitialMembersAsync(2);

        await cluster.UntilReportedAsync("HTTP status 404: that application must call UseHttpPort");
        await cluster[2].PutAsync("in", "memory", cancellationToken: Token);
    }

    [Fact]
    public async Task Without_a_secret_or_certificates_the_application_does_not_start()
    {
        await using HttpCluster cluster = new();

        OptionsValidationException refused =
            await Assert.ThrowsAsync<OptionsValidationException>(() => cluster.StartAsync(1, static options => options.SharedSecret = null));

        Assert.Matches("UseHttpPort .* set RaftKv:SharedSecret or certificates", refused.Message);
    }

    [Fact]
    public async Task An_application_without_a_web_server_does_not_start()
    {
        using TemporaryFolder folder = new();
        await using TestHost host =
            TestHost.Build(folder, new() { ["RaftKv:SharedSecret"] = HttpCluster.Secret }, static builder => builder.AddRaftKv().UseHttpPort());

        InvalidOperationException refused = await Assert.ThrowsAsync<InvalidOperationException>(() => host.Host.StartAsync(Token));

        Assert.StartsWith("UseHttpPort requires a web application", refused.Message, StringComparison.Ordinal);
    }

    // After a restart, the member has no connection to the draining replica.
    private static async Task RestartAsLeaderAsync(HttpCluster cluster, int member, KeyValueStore draining)
    {
        await cluster.StopAsync(member);
        await cluster.StartInitialMemberAsync(member, 3);
        await cluster[member].Members.MoveLeaderAsync(new NodeId(member), Token);
        await Until.True(() => draining.Leader == new NodeId(member), "the draining replica follows the new leader");
    }

    private static HttpClient ClientFor(HttpProtocols protocols) => new()
    {
        DefaultRequestVersion = protocols == HttpProtocols.Http2 ? HttpVersion.Version20 : HttpVersion.Version11,
        DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
    };

    // A stop that the members' connections hold up then never ends.
    private static void WaitForEver(WebApplicationBuilder builder) => builder.Services
        .Configure<HostOptions>(static host => host.ShutdownTimeout = Timeout.InfiniteTimeSpan)
        .Configure<RaftKvOptions>(static options => options.StopTimeout = new RaftKvOptions().StopTimeout);

    // Its leadership does not expire during a test.
    private sealed class LastingJob(IKeyValueStore store, TaskCompletionSource leads) : LeaderBackgroundService(store)
    {
        protected override TimeSpan TimeToLive => TimeSpan.FromHours(1);

        protected override async Task LeadAsync(Leadership leadership, CancellationToken stoppingToken)
        {
            leads.TrySetResult();
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Store.PutAsync("progress", "saved", cancellationToken: CancellationToken.None);
        }
    }

    private sealed class LastWrite(IKeyValueStore store, Func<Task<bool>> writes) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public async Task StopAsync(CancellationToken cancellationToken)
        {
            if (await writes())
                await store.PutAsync("service", "v", cancellationToken: cancellationToken);
        }
    }
}
