using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using Google.Protobuf;
using RaftKv.Client;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Tests;

/// <summary>How the server ends a call early, as seen on the wire. Source: gRPC over HTTP/2, "Errors".</summary>
[Long]
public sealed class CallEndingTests : IDisposable
{
    private const string FastPath = "application/grpc";
    private const string Library = "application/grpc+other";
    private const string RefusedStream = "reset 7";
    private const string Cancel = "reset 8";
    private const string EnhanceYourCalm = "reset 11";
    private const string Success = "0";

    private static readonly RangeRequest Everything = new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };

    // With the smallest window, a response that is not read blocks the server at once.
    private readonly HttpClient _http = new(new SocketsHttpHandler { InitialHttp2StreamWindowSize = 65_535, UseProxy = false })
    {
        Timeout = Until.WaitLimit,
    };

    [Fact]
    public async Task A_call_without_a_leader_ends_at_its_deadline_with_the_text_of_etcd()
    {
        TestServer[] servers = await TestServer.StartThreeAsync(processes: 0);
        await using TestServer survivor = servers[0];
        await servers[1].DisposeAsync();
        await servers[2].DisposeAsync();
        (string Method, IMessage Request)[] calls =
            [("KV/Range", Everything), ("KV/Put", new PutRequest { Key = Everything.Key }), ("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 9 })];

        foreach ((string method, IMessage request) in calls)
        {
            foreach (string type in (string[])[FastPath, Library])
            {
                using HttpResponseMessage response = await StartAsync(survivor.Url, method, type, request, "100m");
                Assert.Equal((method, type, "4 context deadline exceeded"), (method, type, await EndingOfAsync(response)));
            }
        }
    }

    [Theory]
    [InlineData(FastPath)]
    [InlineData(Library)]
    public async Task A_deadline_in_the_middle_of_a_response_cancels_the_stream(string type)
    {
        await using TestServer server = await StartWithLargeValuesAsync();

        // On a slow machine, the deadline can pass before the response begins.
        string ending = "";
        for (int calls = 1; calls <= 20 && !ending.StartsWith("reset", StringComparison.Ordinal); calls++)
        {
            using HttpResponseMessage response = await StartAsync(server.Url, "KV/Range", type, Everything, $"{calls * 300}m");
            await Until.True(async () => await CountRunningRangesAsync(server) == 0, "the server has ended the call");
            ending = await EndingOfAsync(response);
        }

        Assert.Equal(Cancel, ending);
    }

    [Fact]
    public async Task A_stop_ends_a_watch_whose_client_is_not_reading_as_unavailable()
    {
        await using TestServer server = await StartWithLargeValuesAsync();
        WatchRequest watch = new() { CreateRequest = new() { Key = Everything.Key, RangeEnd = Everything.RangeEnd, StartRevision = 1 } };
        using HttpResponseMessage response = await StartAsync(server.Url, "Watch/Watch", Library, watch, "1H");
        // More than the response to the create request, so the server has begun to write a value that exceeds the window.
        await (await response.Content.ReadAsStreamAsync()).ReadExactlyAsync(new byte[1000]);

        await server.DisposeAsync();

        Assert.Equal(RefusedStream, await EndingOfAsync(response));
    }

    [Theory]
    [InlineData(FastPath)]
    [InlineData(Library)]
    public async Task A_compaction_in_the_middle_of_a_response_does_not_end_it(string type)
    {
        await using TestServer server = await StartWithLargeValuesAsync();
        await using RaftKvClient client = Connect(server.Url);
        using HttpResponseMessage response = await StartAsync(server.Url, "KV/Range", type, Everything, "1H");

        await client.DeleteAsync(KeyRange.All);
        await client.CompactAsync((await client.PutAsync("later", "")).Revision);

        Assert.Equal(Success, await EndingOfAsync(response));
    }

    [Theory, Slow]
    [InlineData(FastPath)]
    [InlineData(Library)]
    public async Task Stalled_readers_that_exhaust_the_memory_budget_are_ended_as_resource_exhausted(string type)
    {
        using TemporaryFolder folder = new();
        Seat seat = new(folder.Path, "a");
        Dictionary<string, string> heapLimit = new() { ["DOTNET_GCHeapHardLimit"] = $"{192 << 20:X}" };
        await using ServerRun run = await ServerRun.Apart([.. ServerRun.Own, .. seat.Flags()], folder.Path, heapLimit).ServesAsync();
        await PutLargeValuesAsync(seat.ClientUrl);

        HttpResponseMessage[] responses =
            await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => StartAsync(seat.ClientUrl, "KV/Range", type, Everything, "1H")));
        string[] endings = await Task.WhenAll(responses.Select(EndingOfAsync));

        Assert.Contains(EnhanceYourCalm, endings);
        Assert.Empty(endings.Except([Success, EnhanceYourCalm, "8 etcdserver: too many requests"]));
        Array.ForEach(responses, static response => response.Dispose());
    }

    public void Dispose() => _http.Dispose();

    private static async Task<TestServer> StartWithLargeValuesAsync()
    {
        TestServer server = await TestServer.StartAsync();
        await PutLargeValuesAsync(server.Url);
        return server;
    }

    private static RaftKvClient Connect(string url) => new(new RaftKvClientOptions { EndPoints = url, RequestTimeout = Until.WaitLimit });

    private static async Task PutLargeValuesAsync(string url)
    {
        await using RaftKvClient client = Connect(url);
        for (int key = 0; key < 4; key++)
            await client.PutAsync(new[] { (byte)key }, new byte[1_000_000]);
    }

    private static async Task<string> EndingOfAsync(HttpResponseMessage response)
    {
        // Only a status that ends the call before its response is in the headers. The library resets the stream after it.
        if (response.Headers.TryGetValues("grpc-status", out IEnumerable<string>? status))
            return $"{status.Single()} {response.Headers.GetValues("grpc-message").Single()}";
        try
        {
            await (await response.Content.ReadAsStreamAsync()).CopyToAsync(Stream.Null);
            return response.TrailingHeaders.GetValues("grpc-status").Single();
        }
        catch (HttpProtocolException reset)
        {
            return $"reset {reset.ErrorCode}";
        }
    }

    private async Task<long> CountRunningRangesAsync(TestServer server) => (await _http.GetStringAsync(new Uri($"{server.Url}/metrics"))).Split('\n')
        .Where(static line => line.Contains("grpc_method=\"Range\"", StringComparison.Ordinal))
        .Sum(static line => line.Split('{')[0] switch
        {
            "grpc_server_started_total" => long.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture),
            "grpc_server_handled_total" => -long.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture),
            _ => 0,
        });

    private async Task<HttpResponseMessage> StartAsync(string url, string method, string type, IMessage message, string timeout)
    {
        byte[] frame = [0, 0, 0, 0, 0, .. message.ToByteArray()];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - 5);
        HttpResponseMessage? response = null;
        await Until.True(
            async () =>
            {
                using HttpRequestMessage request = new(HttpMethod.Post, $"{url}/etcdserverpb.{method}")
                {
                    Version = HttpVersion.Version20,
                    VersionPolicy = HttpVersionPolicy.RequestVersionExact,
                    Content = new ByteArrayContent(frame) { Headers = { { "content-type", type } } },
                    Headers = { { "grpc-timeout", timeout } },
                };
                try
                {
                    response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
                }
                catch (HttpRequestException error) when (error.InnerException is HttpProtocolException { ErrorCode: 8 })
                {
                    // HttpClient drops headers that a reset has overtaken, so the call is repeated.
                }
                return response is not null;
            },
            "the headers arrive");
        return response!;
    }
}
