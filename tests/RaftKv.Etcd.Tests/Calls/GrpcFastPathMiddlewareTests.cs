using System.Buffers.Binary;
using System.IO.Compression;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Tests.Simulation;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Etcd.Wire;
using RaftKv.Testing;

namespace RaftKv.Etcd.Tests;

/// <summary>Source: <see cref="Calls.GrpcFastPathMiddleware"/>. Clients cannot tell whether the gRPC library has served a call.</summary>
public sealed class GrpcFastPathMiddlewareTests : IDisposable
{
    private const string Direct = "application/grpc";

    // Valid for gRPC, but not one of the types that are served directly.
    private const string ByLibrary = "application/grpc+other";

    private const long Http2Cancel = 8;

    private static readonly byte[] Read = Frame(new RangeRequest { Key = ByteString.CopyFromUtf8("k") }.ToByteArray());

    private readonly HttpClient _http = new();

    [Fact]
    public async Task Direct_and_library_handlers_respond_identically_to_valid_and_malformed_requests()
    {
        await using TestServer server = await TestServer.StartAsync();
        foreach ((string key, int bytes) in (ValueTuple<string, int>[])[("k", 10), ("medium", 5000), ("large", 1 << 20)])
        {
            PutRequest put = new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[bytes]) };
            Assert.Equal("0", (await CallAsync(server, "Put", Direct, [Frame(put.ToByteArray())])).Code);
        }

        foreach ((string what, string method, byte[][] body, string? code, (string, string)? header) in Requests())
        {
            Response direct = await CallAsync(server, method, Direct, body, header);

            Assert.Equal((what, await CallAsync(server, method, ByLibrary, body, header)), (what, direct));
            Assert.Equal((what, code), (what, direct.Code));
        }
    }

    [Fact]
    public async Task A_put_whose_request_ends_after_the_deadline_fails_and_writes_nothing_in_both_handlers()
    {
        await using TestServer server = await TestServer.StartAsync();
        static byte[] Put(int bytes) =>
            Frame(new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[bytes]) }.ToByteArray());
        (byte[] small, byte[] large) = (Put(10), Put(20_000));
        (byte[] Body, int InTime)[] puts = [(small, 0), (small, 3), (small, 5), (small, 9), (small, small.Length), (large, 3), (large, 9)];

        await Task.WhenAll(puts.SelectMany(put => (Task[])[FailsAsync(Direct, put.Body, put.InTime), FailsAsync(ByLibrary, put.Body, put.InTime)]));

        Response found = await CallAsync(server, "Range", Direct, [Read]);
        Assert.Empty(RangeResponse.Parser.ParseFrom(Convert.FromBase64String(found.Body).AsSpan(5)).Kvs);

        async Task FailsAsync(string type, byte[] body, int inTime)
        {
            try
            {
                Response response = await CallAsync(server, "Put", type, [body[..inTime]], ("grpc-timeout", "100m"), late: body[inTime..]);
                Assert.Equal(new Response(Direct, "", "4", "context deadline exceeded", HasTrailers: false), response);
            }
            catch (HttpRequestException reset) when (type == ByLibrary || body == large)
            {
                // The library cancels the stream right after its status, and HttpClient may then drop the status.
                Assert.Equal(Http2Cancel, Assert.IsType<HttpProtocolException>(reset.InnerException).ErrorCode);
            }
        }
    }

    [Theory]
    [InlineData("Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n")]
    [InlineData("Content-Length: 20\r\n\r\n{")]
    public async Task A_JSON_put_that_is_incomplete_at_its_deadline_fails_with_a_timeout(string rest)
    {
        await using TestServer server = await TestServer.StartAsync();
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, server.Port);
        using StreamReader response = new(client.GetStream());

        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nGrpc-Timeout: 100m\r\n{rest}"));

        Assert.Equal("HTTP/1.1 504 Gateway Timeout", await response.ReadLineAsync().WaitAsync(_http.Timeout));
    }

    [Theory]
    [InlineData("1M", 0, "1M")]
    [InlineData("1M", 45, "15000m")]
    [InlineData("48H", 800, "172000S")]
    [InlineData("1M", 60, null)]
    public void The_gRPC_library_gets_the_timeout_that_remains_after_the_request_has_arrived(string timeout, int seconds, string? remaining)
    {
        ManualTime time = new();
        DefaultHttpContext http = new();
        http.Request.Headers.GrpcTimeout = timeout;
        using GrpcDeadline deadline = new(http, time);

        time.Advance(TimeSpan.FromSeconds(seconds));

        Assert.Equal(remaining, deadline.TryUpdateTimeoutHeader() ? http.Request.Headers.GrpcTimeout.ToString() : null);
        Assert.Equal(remaining is null ? "4" : "", http.Response.Headers.GrpcStatus.ToString());
    }

    [Fact]
    public async Task A_randomly_fragmented_put_is_served_only_if_it_arrives_before_its_deadline()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(members: 1);
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(10); seed++)
            Assert.Equal((seed, null), (seed, await new DeadlineStory(seed).RunAsync(cluster.Members[0])));
    }

    public void Dispose() => _http.Dispose();

    private static IEnumerable<(string What, string Method, byte[][] Body, string? Code, (string, string)? Header)> Requests()
    {
        static byte[] Range(string key) => Frame(new RangeRequest { Key = ByteString.CopyFromUtf8(key) }.ToByteArray());
        using MemoryStream compressed = new();
        using (GZipStream gzip = new(compressed, CompressionLevel.Fastest, leaveOpen: true))
            gzip.Write(Read.AsSpan(5));
        byte[] zipped = [1, .. Frame(compressed.ToArray())[1..]];
        return
        [
            ("a read", "Range", [Read], "0", null),
            ("a value of several blocks", "Range", [Range("medium")], "0", null),
            ("a streamed response", "Range", [Range("large")], "0", null),
            ("the largest direct request", "Range", [Range(new string('k', (16 * 1024) - 3))], "0", null),
            ("a larger request", "Range", [Range(new string('k', (16 * 1024) - 2))], "0", null),
            ("byte by byte", "Range", [.. Read.Chunk(1)], "0", null),
            ("an empty transaction", "Txn", [Frame([])], "0", null),
            ("an error", "Range", [Frame([])], "3", null),
            ("a missing lease", "Put", [Frame(new PutRequest { Key = ByteString.CopyFromUtf8("k"), Lease = 7 }.ToByteArray())], "5", null),
            ("no body", "Range", [], "13", null),
            ("half a prefix", "Range", [Read[..3]], "13", null),
            ("half a message", "Range", [Read[..5], Read[5..^1]], "13", null),
            ("a byte too many", "Range", [Read, [0]], "13", null),
            ("two messages", "Range", [[.. Read, .. Read]], "13", null),
            ("not protobuf", "Range", [Frame([0xFF, 0xFF])], "2", null),
            ("a negative length", "Range", [[0, 0xFF, 0xFF, 0xFF, 0xFF]], "2", null),
            ("compressed", "Range", [zipped], "0", ("grpc-encoding", "gzip")),
            ("compressed without saying how", "Range", [zipped], "13", null),
            ("not compressed after all", "Range", [Read], "0", ("grpc-encoding", "gzip")),
            ("a distant deadline", "Range", [Read], "0", ("grpc-timeout", "99999999H")),
            ("an invalid deadline", "Range", [Read], "0", ("grpc-timeout", "soon")),
            ("a deadline of zero", "Range", [Read], "0", ("grpc-timeout", "0n")),
        ];
    }

    private static byte[] Frame(byte[] message)
    {
        byte[] frame = [0, 0, 0, 0, 0, .. message];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        return frame;
    }

    private async Task<Response> CallAsync(
        TestServer server, string method, string type, byte[][] body, (string Name, string Value)? header = null, byte[]? late = null)
    {
        TaskCompletionSource<byte[]> last = new();
        if (late is null)
            last.SetResult([]);
        using HttpRequestMessage request = new(HttpMethod.Post, $"{server.Url}/etcdserverpb.KV/{method}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new Parts(body, last.Task) { Headers = { { "content-type", type } } },
        };
        if (header is var (name, value))
            request.Headers.Add(name, value);
        using HttpResponseMessage response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        last.TrySetResult(late ?? []);
        await response.Content.LoadIntoBufferAsync();
        string? Find(string field) => response.TrailingHeaders.Concat(response.Headers).FirstOrDefault(pair => pair.Key == field).Value?.Single();
        return new Response(
            response.Content.Headers.ContentType?.MediaType, Convert.ToBase64String(await response.Content.ReadAsByteArrayAsync()),
            Find("grpc-status"), Find("grpc-message"), response.TrailingHeaders.Any());
    }

    private sealed record Response(string? Type, string Body, string? Code, string? Message, bool HasTrailers);

    // Each part is sent in a frame of its own. The body stays open until the last one is known.
    private sealed class Parts(byte[][] parts, Task<byte[]> last) : HttpContent
    {
        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            foreach (byte[] part in parts)
            {
                await stream.WriteAsync(part);
                await stream.FlushAsync();
            }
            await stream.WriteAsync(await last);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
