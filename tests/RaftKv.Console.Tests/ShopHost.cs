using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Samples.Orders;
using RaftKv.Testing;

namespace RaftKv.WebConsole.Tests;

/// <summary>One replica of samples/Orders in this process, on the first member of a cluster in memory.</summary>
internal sealed class ShopHost(MemoryCluster cluster, WebApplication app) : IAsyncDisposable
{
    public MemoryCluster Cluster => cluster;

    public KeyValueStore Store => cluster.Members[0];

    public IServiceProvider Services => app.Services;

    public HttpClient Client { get; } = new() { BaseAddress = new Uri(app.Urls.Single()) };

    public string Address => $"{Client.BaseAddress}";

    public static async Task<ShopHost> StartAsync(int members = 1)
    {
        MemoryCluster cluster = await MemoryCluster.StartAsync(members, null, TimeSpan.FromSeconds(20));
        WebApplicationBuilder builder = WebApplication.CreateBuilder(new WebApplicationOptions { ContentRootPath = AppContext.BaseDirectory });
        builder.Logging.ClearProviders();
        builder.Services.UseRaftKvStore(cluster.Members[0]);
        WebApplication app = Replica.Build(builder);
        await app.StartAsync();
        await Until.True(async () => await cluster.Members[0].CountAsync(KeyRange.Prefix("stock/")) == 2, "the shelves are stocked");
        return new ShopHost(cluster, app);
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        cluster.Heal();
        await app.StopAsync();
        await app.DisposeAsync();
        await cluster.DisposeAsync();
    }
}
