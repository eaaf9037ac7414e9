using System.Net;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>The etcd API of a store that the application's configuration sets up.</summary>
public sealed class EtcdApiTests
{
    [Fact]
    public async Task The_etcd_api_serves_the_applications_store()
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateBuilder(TestHost.InDevelopment(folder));
        builder.Logging.ClearProviders();
        builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1));
        builder.Services.AddEtcdApi().AddEtcdServer(address);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication application = builder.Build();
        await application.StartAsync(TestContext.Current.CancellationToken);

        using HttpClient client = new();
        using HttpResponseMessage response = await client.PostAsJsonAsync(
            $"http://{address}/v3/kv/put", new { key = "greeting"u8.ToArray(), value = "hello"u8.ToArray() }, TestContext.Current.CancellationToken);

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.Equal("hello", (await application.Services.GetRequiredService<IKeyValueStore>().GetAsync("greeting"))?.ValueText);
        await application.StopAsync(TestContext.Current.CancellationToken);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true, Traits = ["Category", "Long"])]
    public async Task Removed_cache_entries_leave_the_history_over_a_client_and_through_a_decorator(bool isRemote, bool isDecorated)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using EtcdPort port = await EtcdPort.OpenAsync(store);
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = port.Url, RequestTimeout = TimeSpan.FromMinutes(1) });
        IKeyValueStore used = isRemote ? client : store;
        IServiceCollection services = new ServiceCollection().AddOptions().AddSingleton(isDecorated ? new Interposed(used) : used);
        await using ServiceProvider application = new RaftKvBuilder(services).AddDistributedCache().Services.BuildServiceProvider();
        IDistributedCache cache = application.GetRequiredService<IDistributedCache>();
        await store.PutAsync("cache/own", "kept");

        await cache.SetStringAsync("session", "secret", new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(1) });
        ReadOptions past = new() { Revision = (await store.GetAsync("cache/session"))!.ModRevision };
        await cache.RemoveAsync("session");
        await store.DeleteAsync("cache/own");

        await Assert.ThrowsAsync<CompactedException>(async () => await store.GetAsync("cache/session", past));
        Assert.Equal("kept", (await store.GetAsync("cache/own", past))!.ValueText);
    }
}
