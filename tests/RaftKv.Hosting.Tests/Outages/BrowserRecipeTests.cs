using System.Net;
using System.Net.ServerSentEvents;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Testing;

namespace RaftKv.Hosting.Tests.Outages;

/// <summary>Source: docs/using/recipes.md, "Edit with an ETag, and stream changes to a browser".</summary>
[Long]
public sealed class BrowserRecipeTests : IDisposable
{
    private static readonly Lazy<Action<WebApplication>> MapEndpoints = new(CompileEndpoints);

    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Until.WaitLimit };

    [Fact]
    public async Task A_put_succeeds_on_any_replica_only_with_the_current_etag()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, new FakeTimeProvider(), Until.WaitLimit);
        await using WebApplication first = await StartAsync(cluster.Members[0]);
        await using WebApplication second = await StartAsync(cluster.Members[1]);

        string? created = await PutAsync(first, "tea", null, HttpStatusCode.NoContent);
        string? edited = await PutAsync(second, "coffee", created, HttpStatusCode.NoContent);
        await PutAsync(first, "stale", created, HttpStatusCode.PreconditionFailed);
        await PutAsync(first, "blind", null, HttpStatusCode.PreconditionFailed);
        await PutAsync(first, "malformed", "\"x\"", HttpStatusCode.BadRequest);

        using HttpResponseMessage read = await _client.GetAsync(new Uri(NoteUrl(first)));
        Assert.Equal("coffee", await read.Content.ReadAsStringAsync());
        Assert.Equal(edited, read.Headers.ETag!.Tag);
    }

    [Fact]
    public async Task A_stream_ends_at_shutdown_and_resumes_on_another_replica_without_a_gap()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, new FakeTimeProvider(), Until.WaitLimit);
        KeyValueStore store = cluster.Members[1];
        await using WebApplication first = await StartAsync(cluster.Members[0]);
        await using WebApplication second = await StartAsync(store);
        await using IAsyncEnumerator<SseItem<string>> before = ListenAsync(first, null).GetAsyncEnumerator();
        await ExpectAsync(before, null, null);
        await ExpectAsync(before, (await store.PutAsync("notes/7", "two\n\nlines")).Revision, "two\n\nlines");
        string? lastEventId = before.Current.EventId;

        // If the server had to abort the stream, the read would throw.
        await first.StopAsync();
        Assert.False(await before.MoveNextAsync());

        long missed = (await store.PutAsync("notes/7", "missed")).Revision;
        await store.DeleteAsync("notes/7");
        await using IAsyncEnumerator<SseItem<string>> after = ListenAsync(second, lastEventId).GetAsyncEnumerator();
        await ExpectAsync(after, missed, "missed");
        await ExpectAsync(after, null, null);
        await ExpectAsync(after, (await store.PutAsync("notes/7", "live")).Revision, "live");
    }

    [Fact]
    public async Task A_stream_whose_missed_changes_are_compacted_continues_with_the_current_note()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using WebApplication replica = await StartAsync(store);
        long seen = (await store.PutAsync("notes/7", "seen")).Revision;
        await store.PutAsync("notes/7", "missed");
        long current = (await store.PutAsync("notes/7", "current")).Revision;
        await store.CompactAsync((await store.PutAsync("notes/8", "another note")).Revision);

        await using IAsyncEnumerator<SseItem<string>> events = ListenAsync(replica, $"{seen}").GetAsyncEnumerator();

        await ExpectAsync(events, current, "current");
        await ExpectAsync(events, (await store.PutAsync("notes/7", "live")).Revision, "live");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(1_000_000_000)]
    public async Task A_stream_whose_last_id_is_in_the_future_continues_with_the_current_note(int revisionsAhead)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using WebApplication replica = await StartAsync(store);
        long current = (await store.PutAsync("notes/7", "current")).Revision;

        await using IAsyncEnumerator<SseItem<string>> events = ListenAsync(replica, $"{current + revisionsAhead}").GetAsyncEnumerator();

        await ExpectAsync(events, current, "current");
        await ExpectAsync(events, (await store.PutAsync("notes/7", "live")).Revision, "live");
    }

    public void Dispose() => _client.Dispose();

    private static string NoteUrl(WebApplication replica) => $"{replica.Urls.Single()}/notes/7";

    private static async Task<WebApplication> StartAsync(IKeyValueStore store)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { ContentRootPath = AppContext.BaseDirectory });
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Services.AddSingleton(store);
        WebApplication replica = builder.Build();
        MapEndpoints.Value(replica);
        await replica.StartAsync();
        return replica;
    }

    private static async Task ExpectAsync(IAsyncEnumerator<SseItem<string>> events, long? etag, string? text)
    {
        Assert.True(await events.MoveNextAsync());
        JsonNode data = JsonNode.Parse(events.Current.Data)!;
        Assert.Equal(text, data["text"]?.GetValue<string>());
        Assert.Equal(etag, data["etag"]?.GetValue<long>());
    }

    // SnippetTests compiles the whole program. Here, the test supplies the host.
    private static Action<WebApplication> CompileEndpoints()
    {
        ManualProgram program = new("docs/using/recipes.md", "## Edit with an ETag");
        return program.CompileEndpoints();
    }

    // Returns the new ETag.
    private async Task<string?> PutAsync(WebApplication replica, string text, string? etag, HttpStatusCode expected)
    {
        using HttpRequestMessage request = new(HttpMethod.Put, NoteUrl(replica)) { Content = new StringContent(text) };
        if (etag is not null)
            request.Headers.Add("If-Match", etag);
        using HttpResponseMessage response = await _client.SendAsync(request);
        Assert.Equal(expected, response.StatusCode);
        return response.Headers.ETag?.Tag;
    }

    private async IAsyncEnumerable<SseItem<string>> ListenAsync(WebApplication replica, string? lastEventId)
    {
        using CancellationTokenSource deadline = new(Until.WaitLimit, TimeProvider.System);
        using HttpRequestMessage request = new(HttpMethod.Get, $"{NoteUrl(replica)}/changes");
        if (lastEventId is not null)
            request.Headers.Add("Last-Event-ID", lastEventId);
        using HttpResponseMessage response = await _client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, deadline.Token);
        Assert.Equal("text/event-stream", response.Content.Headers.ContentType?.MediaType);
        Stream body = await response.Content.ReadAsStreamAsync(deadline.Token);
        await foreach (SseItem<string> item in SseParser.Create(body).EnumerateAsync(deadline.Token))
            yield return item;
    }
}
