using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests;

/// <summary>Work that one instance does at a time.</summary>
public sealed class LeaderServiceTests
{
    [Fact]
    public async Task One_instance_runs_at_a_time_and_each_successor_has_a_higher_fencing_token()
    {
        using TemporaryFolder folder = new();
        ConcurrentQueue<long> tokens = new();
        await using TestHost host = await TestHost.StartAsync(folder, TestHost.FreezeLeases);
        Job[] jobs = [new(host.Store, tokens), new(host.Store, tokens)];
        await jobs[0].StartAsync(CancellationToken.None);
        await Until.True(() => tokens.Count == 1, "the first one works");
        await jobs[1].StartAsync(CancellationToken.None);
        await Until.True(async () => await host.Store.CountAsync(KeyRange.Prefix("services/job/")) == 2, "the second one stands by");
        Assert.Single(tokens);

        await jobs[0].StopAsync(CancellationToken.None);
        await Until.True(() => tokens.Count == 2, "the second one works");

        Assert.True(tokens.Last() > tokens.First());
        Assert.Equal("2", (await host.Store.GetAsync("done"))?.ValueText is { } done ? $"{done.Length}" : null);
        await jobs[1].StopAsync(CancellationToken.None);
    }

    [Fact]
    public async Task A_leader_service_can_be_registered_with_AddHostedService()
    {
        using TemporaryFolder folder = new();
        ConcurrentQueue<long> tokens = new();
        await using TestHost host = await TestHost.StartAsync(
            folder, builder => builder.Services.AddSingleton(tokens).AddHostedService<Job>());

        await Until.True(() => tokens.Count == 1, "it works");
    }

    [Long]
    [Fact]
    public async Task A_leader_service_waits_for_a_store_that_opens_slower_than_the_request_timeout()
    {
        using TemporaryFolder folder = new();
        ConcurrentQueue<long> tokens = new();
        TestHost first = await TestHost.StartAsync(folder);
        await first.Store.PutAsync("k", "the first one has the directory");
        Dictionary<string, string?> settings = new() { ["RaftKv:KeepsTrying"] = "true", ["RaftKv:RequestTimeout"] = "00:00:01" };
        await using TestHost second = TestHost.Build(folder, settings, builder =>
        {
            builder.AddRaftKv();
            builder.Services.AddSingleton(tokens).AddHostedService<Job>();
        });
        await second.Host.StartAsync(TestContext.Current.CancellationToken);
        for (int i = 0; i < 2; i++)
            await Assert.ThrowsAsync<RaftKvException>(async () => await second.Store.GetAsync("k"));
        Assert.False(IsStopping(second));

        await first.DisposeAsync();

        await Until.True(() => !tokens.IsEmpty, "it works");
    }

    [Long]
    [Fact]
    public async Task A_leader_service_waits_until_the_cluster_format_supports_leases()
    {
        using TemporaryFolder folder = new();
        ConcurrentQueue<long> tokens = new();
        await using TestHost host = await TestHost.StartAsync(folder);
        int refusals = 0;
        Interposed store = new(host.Store)
        {
            Before = call => call == "Grant" && refusals++ == 0 ? Task.FromException(Failure(RaftKvError.FormatNotActive)) : Task.CompletedTask,
        };
        using Job job = new(store, tokens);

        await job.StartAsync(CancellationToken.None);

        await Until.True(() => !tokens.IsEmpty || job.ExecuteTask!.IsCompleted, "it works");
        Assert.Single(tokens);
        await job.StopAsync(CancellationToken.None);
    }

    [Long]
    [Fact]
    public async Task Losing_the_quorum_during_a_write_ends_leadership_but_not_the_application()
    {
        using TemporaryFolder folder = new();
        IPEndPoint[] ports = [.. FreePorts.Pick(2)];
        ConcurrentQueue<long> tokens = new();
        await using TestHost host = Member(1, builder => builder.Services.AddSingleton(tokens).AddHostedService<Writing>());
        await host.Host.StartAsync(TestContext.Current.CancellationToken);
        await using (TestHost other = Member(2, static _ => { }))
        {
            await other.Host.StartAsync(TestContext.Current.CancellationToken);
            await Until.True(() => !tokens.IsEmpty, "it works");
        }

        await Until.True(
            () => IsStopping(host) || host.Log.Lines.Any(static line => line.Contains("is campaigning", StringComparison.Ordinal)), "the turn ends");
        Assert.False(IsStopping(host));
        int turns = tokens.Count;
        await using TestHost back = Member(2, static _ => { });
        await back.Host.StartAsync(TestContext.Current.CancellationToken);

        await Until.True(() => tokens.Count > turns, "it works again");

        TestHost Member(int id, Action<HostApplicationBuilder> add) => TestHost.Build(
            folder,
            new()
            {
                ["RaftKv:NodeId"] = $"{id}",
                ["RaftKv:Members"] = $"1={ports[0]},2={ports[1]}",
                ["RaftKv:RequestTimeout"] = "00:00:01",
                ["RaftKv:LogSegmentBytes"] = "65536",
            },
            builder =>
            {
                builder.AddRaftKv();
                add(builder);
            });
    }

    [Fact]
    public async Task A_permanent_error_in_the_election_faults_the_service()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder);
        Interposed store = new(host.Store)
        {
            Before = static call => call == "Grant" ? Task.FromException(Failure(RaftKvError.AccessDenied)) : Task.CompletedTask,
        };
        using Job job = new(store, []);

        await job.StartAsync(CancellationToken.None);

        await Assert.ThrowsAsync<RaftKvException>(() => job.ExecuteTask!);
    }

    private static RaftKvException Failure(RaftKvError error) => new("Not now.", WriteOutcome.NotApplied) { Error = error };

    private static bool IsStopping(TestHost host) =>
        host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested;

    private sealed class Writing(IKeyValueStore store, ConcurrentQueue<long> tokens) : LeaderBackgroundService(store)
    {
        protected override async Task LeadAsync(Leadership leadership, CancellationToken stoppingToken)
        {
            tokens.Enqueue(leadership.FencingToken);
            using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
            while (await timer.WaitForNextTickAsync(stoppingToken))
                await leadership.TransactAsync(Transaction.Always(Operation.Put("invoices/last", "")), stoppingToken);
        }
    }

    private sealed class Job(IKeyValueStore store, ConcurrentQueue<long> tokens) : LeaderBackgroundService(store)
    {
        protected override string ElectionName => "services/job";

        protected override async Task LeadAsync(Leadership leadership, CancellationToken stoppingToken)
        {
            string done = (await Store.GetAsync("done", cancellationToken: stoppingToken))?.ValueText + "x";
            await leadership.TransactAsync(Transaction.Always(Operation.Put("done", done)), stoppingToken);
            tokens.Enqueue(leadership.FencingToken);
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, stoppingToken);
        }
    }
}
