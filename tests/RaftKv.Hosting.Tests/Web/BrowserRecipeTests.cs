using System.Net;
using System.Net.ServerSentEvents;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using RaftKv.Testing;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests.Web;

/// <summary>Source: docs/using/recipes.md, "Edit with an ETag, and stream changes to a browser".</summary>
[Long]
public sealed class BrowserRecipeTests
{
    // SnippetTests compiles the whole program. Here, the test supplies the host.
    private static readonly ManualProgram Recipe = new("docs/using/recipes.md", "## Edit with an ETag");
    private static readonly Lazy<Action<WebApplicationBuilder>> AddServices = new(Recipe.CompileServices);
    private static readonly Lazy<Action<WebApplication>> MapEndpoints = new(Recipe.CompileEndpoints);

    [Fact]
    public async Task A_put_succeeds_on_any_replica_only_with_the_current_etag()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, null, Until.WaitLimit);
        await using WebReplica first = await StartAsync(cluster.Members[0]);
        await using WebReplica second = await StartAsync(cluster.Members[1]);

        string? created = await PutAsync(first, "tea", null, HttpStatusCode.NoContent);
        string? edited = await PutAsync(second, "coffee", created, HttpStatusCode.NoContent);
        await PutAsync(first, "stale", created, HttpStatusCode.PreconditionFailed);
        await PutAsync(first, "blind", null, HttpStatusCode.PreconditionFailed);
        await PutAsync(first, "malformed", "\"x\"", HttpStatusCode.PreconditionFailed);
        await PutAsync(first, new string('x', 4_000_000), edited, HttpStatusCode.RequestEntityTooLarge);

        using HttpResponseMessage read = await first.Client.GetAsync("/notes/7");
        Assert.Equal("coffee", await read.Content.ReadAsStringAsync());
        Assert.Equal(edited, read.Headers.ETag!.Tag);
    }

    [Fact]
    public async Task If_match_accepts_a_list_and_a_star_but_no_weak_or_malformed_tag()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using WebReplica replica = await StartAsync(store);

        await PutAsync(replica, "missing", "*", HttpStatusCode.PreconditionFailed);
        await PutAsync(replica, "unquoted", "17", HttpStatusCode.PreconditionFailed);
        string? created = await PutAsync(replica, "tea", null, HttpStatusCode.NoContent);
        await PutAsync(replica, "weak", $"W/{created}", HttpStatusCode.PreconditionFailed);
        await PutAsync(replica, "listed", $"\"0\", {created}", HttpStatusCode.NoContent);
        await PutAsync(replica, "stale", $"\"0\", {created}", HttpStatusCode.PreconditionFailed);
        await PutAsync(replica, "any", "*", HttpStatusCode.NoContent);
    }

    [Fact]
    public async Task A_stream_that_breaks_inside_a_prefix_deletion_resumes_on_another_replica_with_all_other_changes()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, null, Until.WaitLimit);
        KeyValueStore store = cluster.Members[2];
        await using WebReplica first = await StartAsync(cluster.Members[0]);
        await using WebReplica second = await StartAsync(cluster.Members[1]);
        string[] keys = [.. Enumerable.Range(100, 100).Select(static number => $"notes/{number}")];
        await store.TransactAsync(Transaction.Always([.. keys.Select(static key => Operation.Put(key, "old"))]));
        SseItem<string> loaded = await first.ListenAsync("/changes").FirstAsync(static item => item.EventType == "progress");
        await store.DeleteAsync(KeyRange.Prefix("notes/"));
        await store.PutAsync("notes/7", "two\n\nlines");

        SseItem<string> before = await first.ListenAsync("/changes", loaded.EventId).FirstAsync(IsNews);
        List<SseItem<string>> after = await second.ListenAsync("/changes", before.EventId).Where(IsNews).Take(100).ToListAsync();

        Assert.Equal([.. keys.Select(static key => $"delete {key} "), "put notes/7 two\n\nlines"], after.Prepend(before).Select(Describe));
    }

    [Fact]
    public async Task A_stream_starts_over_for_an_unknown_id_and_ends_when_the_application_stops()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using WebReplica replica = await StartAsync(store);
        await store.PutAsync("notes/7", "current");
        List<string> seen = [];
        Task stopping = Task.CompletedTask;

        // If the server had to abort the stream, the read would throw.
        await foreach (SseItem<string> item in replica.ListenAsync("/changes", "17").Where(IsNews))
        {
            seen.Add(Describe(item));
            if (seen.Count == 2)
                await store.PutAsync("notes/7", "live");
            if (seen.Count == 3)
                stopping = replica.App.StopAsync();
        }
        await stopping;

        Assert.Equal(["reset  ", "put notes/7 current", "put notes/7 live"], seen);
    }

    [Fact]
    public async Task A_replica_that_is_cut_off_ends_its_streams_and_asks_readers_to_retry()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, null, TimeSpan.FromSeconds(3));
        await using WebReplica first = await StartAsync(cluster.Members[0]);
        await using WebReplica second = await StartAsync(cluster.Members[1]);
        string? lastEventId = null;

        await foreach (SseItem<string> item in first.ListenAsync("/changes"))
        {
            cluster.Partition(cluster.Members[0]);
            lastEventId = item.EventId;
        }
        await (await cluster.WaitForLeaderAsync()).PutAsync("notes/7", "missed");
        Task<HttpResponseMessage> reading = first.Client.GetAsync("/notes/7");

        // An error status would stop a browser's EventSource permanently.
        Assert.Empty(await first.ListenAsync("/changes", lastEventId).ToListAsync());
        Assert.Equal("put notes/7 missed", Describe(await second.ListenAsync("/changes", lastEventId).FirstAsync(IsNews)));
        using HttpResponseMessage read = await reading;
        Assert.Equal(HttpStatusCode.ServiceUnavailable, read.StatusCode);
    }

    private static bool IsNews(SseItem<string> item) => item.EventType != "progress";

    private static string Describe(SseItem<string> item)
    {
        JsonNode data = JsonNode.Parse(item.Data)!;
        return $"{item.EventType} {(string?)data["key"]} {(string?)data["value"]}";
    }

    private static Task<WebReplica> StartAsync(KeyValueStore store) => WebReplica.StartAsync(
        builder =>
        {
            builder.Services.UseRaftKvStore(store);
            AddServices.Value(builder);
        },
        MapEndpoints.Value);

    // Returns the new ETag.
    private static async Task<string?> PutAsync(WebReplica replica, string text, string? etag, HttpStatusCode expected)
    {
        using HttpRequestMessage request = new(HttpMethod.Put, "/notes/7") { Content = new StringContent(text) };
        if (etag is not null)
            request.Headers.TryAddWithoutValidation("If-Match", etag);
        using HttpResponseMessage response = await replica.Client.SendAsync(request);
        Assert.Equal(expected, response.StatusCode);
        return response.Headers.ETag?.Tag;
    }
}
