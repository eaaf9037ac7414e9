using System.Net;
using System.Net.ServerSentEvents;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using RaftKv.Client;
using RaftKv.Etcd;

namespace RaftKv.Hosting.Tests.Web;

/// <summary>Source: docs/using/web-services.md, "Stream changes to a browser".</summary>
public sealed class FeedStreamTests
{
    [Fact]
    public async Task A_front_end_resumes_the_stream_of_a_member_with_its_own_data_and_ends_it_when_it_stops()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        IPEndPoint api = new(IPAddress.Loopback, TestServer.FreePort());
        await using WebReplica member = await WebReplica.StartAsync(
            builder => builder.Services.UseRaftKvStore(store).AddEtcdApi().AddEtcdServer(api), MapFeed);
        await using WebReplica frontEnd = await WebReplica.StartAsync(
            builder => builder.Services.AddRaftKvClient(options => (options.EndPoints, options.RequestTimeout) = ($"{api}", Until.WaitLimit)),
            MapFeed);
        SseItem<string> reset = await member.ListenAsync("/").FirstAsync();
        await store.PutAsync("k/hidden", "1");
        await store.PutAsync("k/shown", "2");
        List<string> seen = [];
        Task stopping = Task.CompletedTask;

        await foreach (SseItem<string> item in frontEnd.ListenAsync("/", reset.EventId))
        {
            seen.Add($"{item.EventType} {item.Data}");
            if (item.EventType == "put")
                stopping = frontEnd.App.StopAsync();
        }
        await stopping;

        Assert.Equal(("reset", ""), (reset.EventType, reset.Data));
        Assert.Equal(["progress ", """put {"name":"k/shown"}"""], seen.Distinct());
    }

    private static void MapFeed(WebApplication app) => app.MapGet("/", static (IKeyValueStore store, HttpContext http) =>
        TypedResults.ServerSentEvents(
            store.StreamFeedAsync(KeyRange.Prefix("k/"), http, static next => next.KeyText == "k/hidden" ? null : new { Name = next.KeyText })));
}
