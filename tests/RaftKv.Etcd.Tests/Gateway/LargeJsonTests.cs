using System.Buffers.Text;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace RaftKv.Etcd.Tests;

/// <summary>A server with a heap of 256 MiB serves JSON messages of 10 MB, or refuses them before they have any effect.</summary>
[Long]
public sealed class LargeJsonTests : IAsyncLifetime
{
    private const int ValueBytes = 10_000_000;

    private static readonly HttpClient Http = new() { Timeout = Until.WaitLimit };

    private readonly TemporaryFolder _folder = new();
    private readonly byte[] _value = Incompressible.Bytes(ValueBytes);
    private Seat _seat = null!;
    private ServerRun _run = null!;

    public async ValueTask InitializeAsync()
    {
        _seat = new Seat(_folder.Path, "a");
        Dictionary<string, string> limit = new() { ["DOTNET_GCHeapHardLimit"] = $"{256 << 20:X}" };
        _run = await ServerRun.Apart([.. ServerRun.Own, .. _seat.Flags(), "--max-request-bytes=10485760"], _folder.Path, limit).ServesAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _run.DisposeAsync();
        _folder.Dispose();
    }

    [Theory, Slow]
    [InlineData("URL-safe", false, 8)]
    [InlineData("standard", true, 20)]
    public async Task Concurrent_puts_are_served_or_refused_without_effect(string base64, bool returnsPrevious, int puts)
    {
        string value = base64 == "standard" ? Convert.ToBase64String(_value) : Base64Url.EncodeToString(_value);
        byte[] request = Encoding.ASCII.GetBytes($$"""{"key":"aw==","value":"{{value}}","prev_kv":{{(returnsPrevious ? "true" : "false")}}}""");
        await PutAsync("k");

        int served = await CountServedAsync(callers: 4, puts, "kv/put", request, response =>
        {
            bool hasPrevious = response.TryGetProperty("prev_kv", out JsonElement previous);
            Assert.Equal(returnsPrevious, hasPrevious);
            Assert.True(!hasPrevious || HasValue(previous));
        });

        Assert.Equal($"{1 + served}", (string?)(await _seat.SucceedAsync("kv/range", """{"key":"aw==","keys_only":true}"""))["kvs"]![0]!["version"]);
    }

    [Fact, Slow]
    public async Task Small_writes_with_large_responses_are_served_or_refused_without_effect()
    {
        await PutAsync("k");
        byte[] request = [.. """{"success":[{"request_put":{"key":"bg=="}},{"request_range":{"key":"aw=="}}]}"""u8];

        int served = await CountServedAsync(
            callers: 24, calls: 24, "kv/txn", request,
            response => Assert.True(HasValue(response.GetProperty("responses")[1].GetProperty("response_range").GetProperty("kvs")[0])));

        Assert.Equal($"{served}", (string?)(await _seat.SucceedAsync("kv/range", """{"key":"bg=="}"""))["kvs"]![0]!["version"]);
    }

    [Fact, Slow]
    public async Task Large_requests_on_streams_are_served_or_refused()
    {
        byte[] request = Encoding.ASCII.GetBytes($$"""{"ID":"7","unknown":"{{new string('x', ValueBytes)}}"}""");

        await CountServedAsync(
            callers: 24, calls: 24, "lease/keepalive", request,
            response => Assert.Equal("7", response.GetProperty("result").GetProperty("ID").GetString()));
    }

    [Fact, Slow]
    public async Task Each_observer_of_an_election_gets_a_large_value()
    {
        await _seat.SucceedAsync("lease/grant", """{"ID":"9","TTL":"600"}""");
        await PutAsync("e/9", lease: 9);

        await Task.WhenAll(Enumerable.Range(0, 10).Select(async _ =>
        {
            using HttpRequestMessage message = new(HttpMethod.Post, $"{_seat.ClientUrl}/v3/election/observe");
            message.Content = new StringContent("""{"name":"ZQ=="}""");
            using HttpResponseMessage response = await Http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead);
            using StreamReader lines = new(await response.Content.ReadAsStreamAsync());
            using JsonDocument line = JsonDocument.Parse((await lines.ReadLineAsync().WaitAsync(Until.WaitLimit))!);
            Assert.True(line.RootElement.TryGetProperty("result", out JsonElement result), _run.Log);
            Assert.True(HasValue(result.GetProperty("kv")));
        }));

        AssertSound();
    }

    [Fact, Slow]
    public async Task A_call_over_a_WebSocket_gets_its_whole_response_and_releases_the_memory()
    {
        await PutAsync("k");
        foreach (string path in (string[])["kv/range", "kv/txn", "kv/range"])
        {
            using ClientWebSocket socket = new();
            await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{_seat.ClientPort}/v3/{path}"), default);
            string request = """{"key":"aw==","success":[{"request_put":{"key":"bg=="}},{"request_range":{"key":"aw=="}}]}""";
            await socket.SendAsync(Encoding.ASCII.GetBytes(request), WebSocketMessageType.Text, endOfMessage: true, default);
            await using WebSocketStream message = WebSocketStream.CreateReadableMessageStream(socket);
            using JsonDocument response = await JsonDocument.ParseAsync(message).WaitAsync(Until.WaitLimit);
            Assert.True(response.RootElement.TryGetProperty(path == "kv/txn" ? "responses" : "count", out _), path);
        }
    }

    private bool HasValue(JsonElement pair) => pair.GetProperty("value").GetBytesFromBase64().AsSpan().SequenceEqual(_value);

    private Task<JsonNode> PutAsync(string key, int lease = 0) =>
        _seat.SucceedAsync("kv/put", $$"""{"key":"{{Seat.Base64(key)}}","lease":{{lease}},"value":"{{Convert.ToBase64String(_value)}}"}""");

    private async Task<int> CountServedAsync(int callers, int calls, string path, byte[] request, Action<JsonElement> check)
    {
        bool[] areServed = new bool[calls];
        await Parallel.ForAsync(0, calls, new ParallelOptions { MaxDegreeOfParallelism = callers }, async (call, token) =>
        {
            using ByteArrayContent content = new(request);
            using HttpResponseMessage response = await Http.PostAsync($"{_seat.ClientUrl}/v3/{path}", content, token);
            Assert.True((int)response.StatusCode is 200 or 429, $"{response.StatusCode}\n{_run.Log}");
            using JsonDocument body = JsonDocument.Parse(await response.Content.ReadAsByteArrayAsync(token));
            if (response.IsSuccessStatusCode)
                check(body.RootElement);
            areServed[call] = response.IsSuccessStatusCode;
        });
        AssertSound();
        Assert.Contains(true, areServed);
        return areServed.Count(true);
    }

    private void AssertSound() => Assert.False(_run.Ended.IsCompleted || Regex.IsMatch(_run.Log, "OutOfMemory|\"level\":\"error\""), _run.Log);
}
