using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests;

/// <summary>An application whose store reaches its quota. Source: docs/operating/troubleshooting.md, "When the store is full".</summary>
public sealed class QuotaTests
{
    private const string Queue = "orders";

    private static readonly byte[] Item = Incompressible.Bytes(100_000);

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_full_store_is_degraded_until_a_client_or_a_decorated_store_has_drained_its_queue(bool isRemote)
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateBuilder(TestHost.InDevelopment(folder));
        builder.Logging.ClearProviders();
        builder.AddRaftKv(
            static options => (options.RequestTimeout, options.StoreBytesMax, options.HistoryBytesMax) = (TimeSpan.FromMinutes(1), 2 << 20, 0));
        builder.Services.AddEtcdApi().AddEtcdServer(address);
        builder.Services.AddHealthChecks().AddRaftKv();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication application = builder.Build();
        await application.StartAsync();
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = $"{address}", RequestTimeout = TimeSpan.FromMinutes(1) });
        KeyValueStore store = application.Services.GetRequiredService<KeyValueStore>();
        HealthCheckService health = application.Services.GetRequiredService<HealthCheckService>();
        await Assert.ThrowsAsync<RaftKvException>(async () =>
        {
            for (int i = 0; i < 100; i++)
                await store.Queues.EnqueueAsync(Queue, Item);
        });
        await Until.True(() => store.Alarms.Current.Count > 0 && store.Status.IsReady, "the alarm is raised");

        HealthReportEntry ready = (await health.CheckHealthAsync()).Entries["raftkv-ready"];
        IKeyValueStore consumer = isRemote ? client : new Interposed(store);
        for (long left = (await store.Queues.GetStatusAsync(Queue)).Depth; left > 0; left--)
            await CompleteOneAsync(consumer);

        Assert.Equal(HealthStatus.Degraded, ready.Status);
        Assert.Contains("quota", ready.Description, StringComparison.Ordinal);
        Assert.Equal(RaftKvError.NoSpace, (await Assert.ThrowsAsync<RaftKvException>(async () => await consumer.PutAsync("k", "v"))).Error);
        await store.CompactAsync(store.Status.Revision);
        await Until.True(async () => (await health.CheckHealthAsync()).Status == HealthStatus.Healthy, "the store is healthy again");
        await application.StopAsync();
    }

    [Long, Slow]
    [Fact]
    public async Task With_Peers_consumers_that_keep_up_process_many_times_the_quota()
    {
        using TemporaryFolder folder = new();
        await using PeerHosts hosts = await PeerHosts.StartAsync(folder, count: 3, storeBytesMax: 4 << 20);

        await Task.WhenAll(hosts.All.Select(static async host =>
        {
            for (int i = 0; i < 50; i++)
            {
                await host.Store.Queues.EnqueueAsync(Queue, Item);
                await CompleteOneAsync(host.Store);
            }
        }));

        Assert.Equal(150, (await hosts.All[0].Store.GetAsync("done"))!.Version);
    }

    private static async Task CompleteOneAsync(IKeyValueStore store)
    {
        await using QueueItem item = (await store.Queues.TakeAsync(Queue, new WaitOptions { TimeToLive = Until.WaitLimit }))!;
        await item.CompleteAsync([Operation.Put("done", "")]);
    }
}
