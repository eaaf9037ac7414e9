using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Testing;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/testing-your-application.md, "Run your application on a cluster".</summary>
public sealed class BorrowedStoreTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Handlers_views_and_health_checks_follow_a_member_of_a_memory_cluster(bool isCalledFirst)
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, null, Until.WaitLimit);
        (KeyValueStore member, KeyValueStore other) = (cluster.Members[0], cluster.Members[1]);
        Dictionary<string, string?> production = new() { ["RaftKv:Peers"] = "orders.invalid:7001", ["RaftKv:CertificateFile"] = "absent.pem" };
        await using TestHost host = TestHost.Build(_folder, production, builder =>
        {
            if (isCalledFirst)
                builder.Services.UseRaftKvStore(member);
            builder.AddRaftKv().UseHttpPort().AddView("done/", ViewTests.ViewJson.Default.Int32)
                .AddQueueHandler<int, Recorder>("work", ViewTests.ViewJson.Default.Int32);
            builder.Services.AddHealthChecks().AddRaftKv();
            if (!isCalledFirst)
                builder.Services.UseRaftKvStore(member);
        });
        await host.Host.StartAsync();
        HealthCheckService health = host.Services.GetRequiredService<HealthCheckService>();

        await other.Queues.EnqueueAsync("work", 7, ViewTests.ViewJson.Default.Int32);

        await host.Services.GetRequiredService<PrefixView<int>>().FollowAsync().FirstAsync(static view => view.Items.ContainsKey("7"))
            .AsTask().WaitAsync(Until.WaitLimit);
        await Until.True(async () => (await health.CheckHealthAsync()).Status == HealthStatus.Healthy, "the replica is healthy");
        await cluster.StopAsync(member);
        Assert.Equal(HealthStatus.Unhealthy, (await health.CheckHealthAsync(static check => check.Name == "raftkv-ready")).Status);
        Assert.Empty(Directory.GetFileSystemEntries(_folder.Path));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("billing")]
    public async Task The_store_stays_open_for_the_next_application(string? key)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();

        for (int round = 1; round <= 2; round++)
        {
            await using TestHost host = await StartAsync(builder => builder.Services.UseRaftKvStore(store, key));
            await host.Services.GetRequiredKeyedService<IKeyValueStore>(key).PutAsync("k", $"{round}");
            Assert.Same(store, host.Services.GetRequiredKeyedService<KeyValueStore>(key));
        }

        Assert.Equal(2, (await store.GetAsync("k"))!.Version);
    }

    [Fact]
    public async Task The_store_replaces_a_client_and_stays_behind_the_decorator_of_the_application()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();

        await using TestHost frontEnd = await StartAsync(builder => builder.Services.AddRaftKvClient().UseRaftKvStore(store));
        await using TestHost decorated = await StartAsync(builder => builder.AddRaftKv().Services
            .AddSingleton<IKeyValueStore>(static provider => new PassThrough(provider.GetRequiredService<KeyValueStore>())).UseRaftKvStore(store));

        Assert.Same(store, frontEnd.Services.GetRequiredService<IKeyValueStore>());
        Assert.Same(store, Assert.IsType<PassThrough>(decorated.Services.GetRequiredService<IKeyValueStore>()).InnerStore);
        Assert.Throws<InvalidOperationException>(() => new ServiceCollection().UseRaftKvStore(store).UseRaftKvStore(store));
    }

    public void Dispose() => _folder.Dispose();

    private async Task<TestHost> StartAsync(Action<HostApplicationBuilder> add)
    {
        TestHost host = TestHost.Build(_folder, [], add);
        await host.Host.StartAsync();
        return host;
    }

    private sealed class Recorder : IQueueHandler<int>
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken)
        {
            delivery.CommitOnCompletion(Transaction.Always(Operation.Put($"done/{delivery.Value}", "1")));
            return Task.CompletedTask;
        }
    }
}
