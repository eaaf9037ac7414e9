using System.Net;
using System.Net.ServerSentEvents;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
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

    [Fact]
    public async Task A_stream_asks_nginx_not_to_buffer_it()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using WebReplica replica = await WebReplica.StartAsync(builder => builder.Services.AddSingleton<IKeyValueStore>(store), MapFeed);

        using HttpResponseMessage response = await replica.Client.GetAsync("/", HttpCompletionOption.ResponseHeadersRead);

        Assert.Equal(["no"], response.Headers.GetValues("X-Accel-Buffering"));
    }

    [Fact]
    public async Task A_value_that_is_not_UTF_8_is_sent_as_Base64()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await store.PutAsync("k", new byte[] { 0x08, 0x96, 0x01 });

        FeedEvent put = await store.ReadFeedAsync(KeyRange.All).FirstAsync(static next => next.Current is not null);

        Assert.Equal("""{"key":"k","revision":2,"valueBase64":"CJYB"}""", Hosting.Http.FeedEventStream.ToJson(put));
    }

    [Theory]
    [InlineData("/?prefix=", "a other/1 z")]
    [InlineData("/?prefix=&ownData=true", "a other/1 z")]
    [InlineData("/?prefix=&key=second", "a cache/1 settings/Db/Password settings/Title z")]
    [InlineData("/?prefix=c", "")]
    [InlineData("/?prefix=cache/", "cache/1")]
    [InlineData("/?prefix=settings/", "settings/Title")]
    [InlineData("/?prefix=settings/Db/P", "settings/Db/Password")]
    public async Task A_stream_omits_confidential_keys_unless_its_range_lies_within_their_prefix(string path, string expectedKeys)
    {
        await using WebReplica replica = await WebReplica.StartAsync(
            static builder =>
            {
                builder.AddRaftKv(InMemory).AddDistributedCache().AddLiveConfiguration(builder.Configuration);
                builder.AddRaftKv("second", InMemory);
                builder.Services.AddSingleton(new ConfidentialPrefix("settings/Db/")).AddSingleton(new ConfidentialPrefix("other/", "second"));
            },
            static app => app.MapGet("/", static (HttpContext http, string prefix, string? key, bool? ownData) =>
            {
                IKeyValueStore store = http.RequestServices.GetRequiredKeyedService<IKeyValueStore>(key);
                return TypedResults.ServerSentEvents(ownData is null
                    ? store.StreamFeedAsync(KeyRange.Prefix(prefix), http)
                    : store.StreamFeedAsync(KeyRange.Prefix(prefix), http, static next => $$"""{"key":"{{next.KeyText}}"}""")!);
            }));
        IKeyValueStore store = replica.App.Services.GetRequiredKeyedService<IKeyValueStore>(path.EndsWith("second", StringComparison.Ordinal)
            ? "second"
            : null);
        foreach (string key in (string[])["a", "cache/1", "data-protection/1", "other/1", "settings/Db/Password", "settings/Title", "z"])
            await store.PutAsync(key, "1");

        List<SseItem<string>> snapshot = await replica.ListenAsync(path).TakeWhile(static item => item.EventType != "progress").ToListAsync();

        Assert.Equal(expectedKeys, string.Join(' ', snapshot.Skip(1).Select(static item => JsonNode.Parse(item.Data)!["key"])));

        static void InMemory(RaftKvOptions options) => (options.InMemory, options.RequestTimeout) = (true, Until.WaitLimit);
    }

    private static void MapFeed(WebApplication app) => app.MapGet("/", static (IKeyValueStore store, HttpContext http) =>
        TypedResults.ServerSentEvents(
            store.StreamFeedAsync(KeyRange.Prefix("k/"), http, static next => next.KeyText == "k/hidden" ? null : new { Name = next.KeyText })));
}
