using System.Net;
using System.Net.Http.Json;
using System.Net.ServerSentEvents;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Mvc.Testing;
using RaftKv.Hosting;
using RaftKv.Samples.Orders;
using RaftKv.Testing;

namespace RaftKv.WebConsole.Tests;

/// <summary>The real program of samples/Orders, under <see cref="WebApplicationFactory{TEntryPoint}"/> on a cluster in memory.</summary>
[Long]
public sealed class OrdersFactoryTests
{
    [Fact]
    public async Task Etags_feeds_and_status_codes_work_across_replicas()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, null, TimeSpan.FromSeconds(5));
        await using WebApplicationFactory<Shop> factory = new();
        HttpClient[] replicas = [.. cluster.Members.Take(2).Select(member => Start(factory, member))];
        await Until.True(async () => (await replicas[0].GetAsync("/stock/tea")).IsSuccessStatusCode, "the back office has stocked the shelf");

        string read = (await replicas[0].GetAsync("/stock/tea")).Headers.ETag!.Tag;
        using HttpResponseMessage corrected = await CorrectAsync(replicas[1], 5, read);
        Assert.Equal((await replicas[0].GetAsync("/stock/tea")).Headers.ETag, corrected.EnsureSuccessStatusCode().Headers.ETag);
        string? start = (await NextAsync(replicas[0], null, "reset")).EventId;
        (await replicas[0].PostAsJsonAsync("/orders", new { id = "first", item = "tea", quantity = 2 })).EnsureSuccessStatusCode();

        Assert.Equal(HttpStatusCode.PreconditionFailed, (await CorrectAsync(replicas[1], 9, corrected.Headers.ETag!.Tag)).StatusCode);
        Assert.Equal("3", await replicas[1].GetStringAsync("/stock/tea"));
        Assert.Contains("invoices/first", (await NextAsync(replicas[1], start, "put")).Data, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.BadRequest, (await replicas[0].GetAsync($"/stock/{new string('k', cluster.Members[0].KeyBytesMax)}")).StatusCode);

        cluster.Partition(cluster.Members[0]);
        using HttpResponseMessage refused = await replicas[0].GetAsync("/shop");
        Assert.Equal((HttpStatusCode.ServiceUnavailable, true), (refused.StatusCode, refused.Headers.RetryAfter is not null));
        await Until.True(async () => !(await replicas[0].GetAsync("/ready")).IsSuccessStatusCode, "the replica reports that it is cut off");
        await Until.True(async () => (await replicas[1].GetAsync("/ready")).IsSuccessStatusCode, "the other replica is ready");
        cluster.Heal();
    }

    // The factory disposes of its copies and their clients.
    private static HttpClient Start(WebApplicationFactory<Shop> factory, KeyValueStore member) => factory.WithWebHostBuilder(host => host
        .UseContentRoot(AppContext.BaseDirectory).UseSetting("RaftKv:Peers", "orders.invalid:7001")
        .ConfigureServices(services => services.UseRaftKvStore(member))).CreateClient();

    private static async Task<HttpResponseMessage> CorrectAsync(HttpClient replica, int count, string etag)
    {
        using HttpRequestMessage request = new(HttpMethod.Put, "/stock/tea") { Content = JsonContent.Create(count) };
        request.Headers.Add("If-Match", etag);
        return await replica.SendAsync(request);
    }

    private static async Task<SseItem<string>> NextAsync(HttpClient replica, string? lastEventId, string type)
    {
        using CancellationTokenSource deadline = new(Until.WaitLimit, TimeProvider.System);
        using HttpRequestMessage request = new(HttpMethod.Get, "/invoices/changes");
        if (lastEventId is not null)
            request.Headers.Add("Last-Event-ID", lastEventId);
        using HttpResponseMessage response = await replica.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, deadline.Token);
        return await SseParser.Create(await response.Content.ReadAsStreamAsync(deadline.Token)).EnumerateAsync(deadline.Token)
            .FirstAsync(item => item.EventType == type, deadline.Token);
    }
}
