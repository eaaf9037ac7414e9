using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests;

/// <summary>The etcd API in a host that has no web server.</summary>
public sealed class WorkerEtcdServerTests
{
    [Theory]
    [InlineData("Development", false)]
    [InlineData("Production", true)]
    public async Task A_worker_host_serves_gRPC_and_HTTP(string environment, bool hasAuthorization)
    {
        IPEndPoint address = FreePorts.Pick(1)[0];
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { EnvironmentName = environment });
        builder.Logging.ClearProviders();
        builder.AddRaftKv(options =>
        {
            options.InMemory = true;
            options.RequestTimeout = Until.WaitLimit;
        });
        builder.Services.AddEtcdApi().AddEtcdServer(address);
        if (hasAuthorization)
            builder.Services.AddAuthorization();
        using IHost host = builder.Build();
        await host.StartAsync();

        await using (RaftKvClient client = new(new RaftKvClientOptions { EndPoints = $"http://{address}", RequestTimeout = Until.WaitLimit }))
        {
            await client.PutAsync("key", "1");
            WatchBatch batch = await client.WatchAsync(KeyRange.Single("key"), new WatchOptions { FromRevision = 1 })
                .FirstAsync(changes => changes.Events.Count > 0);
            Assert.Equal("1", batch.Events[0].Current?.ValueText);
        }
        using HttpClient http = new();
        Assert.Contains("etcdserver", await http.GetStringAsync($"http://{address}/version"), StringComparison.Ordinal);
        await host.StopAsync();
    }
}
