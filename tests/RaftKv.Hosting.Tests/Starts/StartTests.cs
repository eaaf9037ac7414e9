using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>How applications start and stop with a store in them.</summary>
public sealed class StartTests
{
    [Fact]
    public async Task AddRaftKv_adds_a_store_whose_data_survives_a_restart()
    {
        using TemporaryFolder folder = new();
        await using (TestHost first = await TestHost.StartAsync(folder))
            await first.Services.GetRequiredService<IKeyValueStore>().PutAsync("greeting", "hello");

        await using TestHost second = await TestHost.StartAsync(folder);

        Assert.Equal("hello", (await second.Store.GetAsync("greeting"))?.ValueText);
        Assert.True(Directory.Exists(Path.Combine(folder.Path, "data", "raftkv-1")));
    }

    [Fact]
    public async Task Requests_made_before_the_store_is_open_wait_for_it()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(
            folder, new() { ["RaftKv:RequestTimeout"] = TestHost.RequestTime }, builder => builder.AddRaftKv());
        KeyValueStore store = host.Store;
        Assert.Equal(RaftKvError.NotOpen, Assert.IsType<RaftKvException>(store.Status.Fault).Error);
        Task<Watch.WatchBatch> seen = FirstAsync(store.WatchAsync(KeyRange.All));
        Task<PutResult> put = store.PutAsync("k", "v").AsTask();
        Task<KeyValue?> read = store.GetAsync("none", new ReadOptions { Serializable = true }).AsTask();

        await host.Host.StartAsync(TestContext.Current.CancellationToken);

        Assert.Equal("k", (await seen).Events[0].Current!.KeyText);
        Assert.Equal((await put).Revision, (await store.GetAsync("k"))!.ModRevision);
        Assert.Null(await read);
        Assert.Null(store.Status.Fault);
    }

    [Long]
    [Fact]
    public async Task A_cluster_member_starts_without_its_peers_and_its_writes_fail_as_not_applied()
    {
        using TemporaryFolder folder = new();
        IPEndPoint[] ports = [.. FreePorts.Pick(3)];
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:NodeId"] = "1", ["RaftKv:Members"] = $"1={ports[0]},2={ports[1]},3={ports[2]}", ["RaftKv:RequestTimeout"] = "00:00:00.3",
        };
        await using TestHost host = TestHost.Build(folder, settings, builder => builder.AddRaftKv());

        await host.Host.StartAsync(TestContext.Current.CancellationToken);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(async () => await host.Store.PutAsync("k", "v"));
        Assert.Equal(WriteOutcome.NotApplied, refusal.Outcome);
    }

    [Long]
    [Fact]
    public async Task Three_applications_form_one_cluster_and_a_stopping_leader_hands_over_leadership()
    {
        using TemporaryFolder folder = new();
        IPEndPoint[] ports = [.. FreePorts.Pick(3)];
        TestHost[] hosts = new TestHost[3];
        for (int i = 0; i < 3; i++)
        {
            Dictionary<string, string?> settings = new()
            {
                ["RaftKv:NodeId"] = $"{i + 1}",
                ["RaftKv:Members:1"] = $"localhost:{ports[0].Port}",
                ["RaftKv:Members:2"] = $"localhost:{ports[1].Port}",
                ["RaftKv:Members:3"] = $"localhost:{ports[2].Port}",
                ["RaftKv:RequestTimeout"] = TestHost.RequestTime,
            };
            hosts[i] = TestHost.Build(folder, settings, builder => builder.AddRaftKv());
            await hosts[i].Host.StartAsync(TestContext.Current.CancellationToken);
        }
        await hosts[1].Store.PutAsync("k", "v");
        NodeId leader = await hosts[0].Store.WaitForLeaderAsync();
        KeyValueStore other = hosts[(int)leader.Value % 3].Store;

        await hosts[(int)leader.Value - 1].Host.StopAsync(TestContext.Current.CancellationToken);

        await Until.True(() => other.Leader is { } next && next != leader, "another member leads");
        Assert.Equal("v", (await other.GetAsync("k"))?.ValueText);
        await Task.WhenAll(hosts.Select(host => host.DisposeAsync().AsTask()));
    }

    [Fact]
    public async Task A_store_that_cannot_open_lets_startup_finish_and_then_makes_Run_throw_the_reason()
    {
        using TemporaryFolder folder = new();
        using Socket taken = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        taken.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        taken.Listen();
        TaskCompletionSource mayStart = new();
        TestHost host = TestHost.Build(folder, new() { ["RaftKv:Listen"] = $"{taken.LocalEndPoint}" }, builder =>
        {
            builder.AddRaftKv();
            builder.Services.AddSingleton<IHostedService>(new SlowService(mayStart.Task));
        });
        Task run = host.Host.RunAsync();
        await Until.True(() => host.Log.Warnings.Any(static line => line.EventId == 81), "it has tried");

        mayStart.SetResult();

        Assert.Equal(RaftKvError.AddressUnavailable, (await Assert.ThrowsAsync<RaftKvException>(() => run)).Error);
        Assert.Contains($"{taken.LocalEndPoint}: it is in use", Assert.Single(host.Log.Warnings, static line => line.EventId == 81).Text,
            StringComparison.Ordinal);
        Assert.Equal(1, Environment.ExitCode);
    }

    [Fact]
    public async Task Startup_throws_if_another_process_has_the_directory()
    {
        using TemporaryFolder folder = new();
        await using TestHost first = await TestHost.StartAsync(folder);
        await using TestHost host = TestHost.Build(folder, [], builder => builder.AddRaftKv());

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => host.Host.StartAsync());

        Assert.Equal(RaftKvError.DirectoryLocked, refusal.Error);
        Assert.Matches("in use.*RaftKv:KeepsTrying", Assert.Single(host.Log.Warnings, static line => line.EventId == 81).Text);
    }

    [Long]
    [Fact]
    public async Task With_KeepsTrying_the_store_opens_once_its_directory_is_free()
    {
        using TemporaryFolder folder = new();
        TestHost first = await TestHost.StartAsync(folder);
        await first.Store.PutAsync("k", "v");
        Dictionary<string, string?> settings = new() { ["RaftKv:KeepsTrying"] = "true", ["RaftKv:RequestTimeout"] = "00:00:00.2" };
        await using TestHost second = TestHost.Build(folder, settings, builder => builder.AddRaftKv());
        await second.Host.StartAsync(TestContext.Current.CancellationToken);
        await Until.True(() => second.Log.Lines.Any(line => line.Contains("is retried", StringComparison.Ordinal)), "it has tried");
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(async () => await second.Store.GetAsync("k"));
        Assert.Equal(RaftKvError.NotOpen, refusal.Error);
        Assert.Contains(Path.Combine(folder.Path, "data"), refusal.Message, StringComparison.Ordinal);

        await first.DisposeAsync();

        await Until.True(() => second.Store.Status.Fault is null, "the second store is open");
    }

    [Fact]
    public async Task Several_clusters_are_registered_as_separate_keyed_services()
    {
        using TemporaryFolder folder = new();
        Dictionary<string, string?> settings = new() { ["RaftKv:Clusters:billing:RequestTimeout"] = TestHost.RequestTime };
        await using TestHost host = TestHost.Build(folder, settings, builder =>
        {
            builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1));
            builder.AddRaftKv("billing");
        });
        await host.Host.StartAsync(TestContext.Current.CancellationToken);

        await host.Services.GetRequiredKeyedService<IKeyValueStore>("billing").PutAsync("k", "of billing");

        Assert.Null(await host.Store.GetAsync("k"));
        Assert.True(Directory.Exists(Path.Combine(folder.Path, "data", "billing-1")));
    }

    [Fact]
    public async Task Invalid_options_fail_startup()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(folder, new() { ["RaftKv:NodeId"] = "one" }, builder => builder.AddRaftKv());

        OptionsValidationException refusal = await Assert.ThrowsAsync<OptionsValidationException>(
            () => host.Host.StartAsync(TestContext.Current.CancellationToken));

        Assert.Equal("RaftKv:NodeId is 'one', but must be a whole number.", refusal.Message);
    }

    private static async Task<Watch.WatchBatch> FirstAsync(IAsyncEnumerable<Watch.WatchBatch> batches)
    {
        await foreach (Watch.WatchBatch batch in batches)
            return batch;
        throw new InvalidOperationException("The watch ended.");
    }

    private sealed class SlowService(Task mayStart) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => mayStart.WaitAsync(cancellationToken);

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
