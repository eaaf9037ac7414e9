using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftKv.Etcd.Tests;

/// <summary>The API as JSON, as scripts with curl use it.</summary>
public sealed class GatewayTests
{
    private static readonly HttpClient Http = new();

    [Theory]
    [InlineData(1)]
    [InlineData(99)]
    public async Task A_compacted_or_future_revision_in_the_branch_that_is_not_taken_does_not_fail_a_write(int revision)
    {
        await using TestServer server = await TestServer.StartAsync();
        await PostAsync(server, "kv/put", """{"key":"YQ=="}""");
        await PostAsync(server, "kv/compaction", """{"revision":2}""");
        using StringContent content = new($$$"""
            {"success":[{"request_put":{"key":"YQ=="}}],"failure":[{"request_range":{"key":"YQ==","range_end":"eg==","revision":{{{revision}}} }}]}
            """);

        using HttpResponseMessage response = await Http.PostAsync(new Uri($"{server.Url}/v3/kv/txn"), content);

        Assert.Contains("\"succeeded\":true", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task JSON_calls_return_the_status_and_fields_that_scripts_expect()
    {
        await using TestServer server = await TestServer.StartAsync();
        (string Path, string Body, HttpStatusCode Status, string Part)[] calls =
        [
            ("kv/put", """{"key":"Zm9v","value":"YmFy"}""", HttpStatusCode.OK, "\"revision\":\"2\""),
            ("kv/range", """{"key":"Zm9v"}""", HttpStatusCode.OK, "\"kvs\":[{\"key\":\"Zm9v\",\"create_revision\":\"2\""),
            ("kv/range", """{"key":"Zm9v","rangeEnd":"Zm9w","limit":"1"} trailing""", HttpStatusCode.OK, "\"count\":\"1\""),
            ("kv/range", "", HttpStatusCode.BadRequest, "\"code\":3,\"message\":\"etcdserver: key is not provided\""),
            ("kv/range", """{"key":"Zm9v","sort_order":"NOPE"}""", HttpStatusCode.BadRequest, "unknown value"),
            ("kv/put", """{"key":"Zm9v","lease":"99"}""", HttpStatusCode.NotFound, "requested lease not found"),
            ("kv/range", """{"key":"Zm9v","min_mod_revision":-1}""", HttpStatusCode.OK, "\"kvs\""),
            ("kv/range", """{"key":"Zm9v","max_create_revision":-1}""", HttpStatusCode.OK, "\"},\"count\":\"1\"}"),
            ("nothing", "{}", HttpStatusCode.NotFound, "\"Not Found\""),
            ("lease/grant", """{"TTL":"60","ID":"9"}""", HttpStatusCode.OK, "\"ID\":\"9\",\"TTL\":\"60\""),
            ("lease/keepalive", """{"ID":"9"}{"ID":"10"}""", HttpStatusCode.OK, "\"ID\":\"10\"}}"),
            ("lock/lock", """{"name":"bQ==","lease":"9"}""", HttpStatusCode.OK, "\"key\":\"bS85\""),
            ("lease/grant", """{"TTL":60.0,"ID":7587862094175639301}""", HttpStatusCode.OK, "\"ID\":\"7587862094175639301\",\"TTL\":\"60\""),
            ("kv/txn", """{"success":[{"request_put":{"key":"Zm9v","lease":7587862094175639301}}]}""", HttpStatusCode.OK, "succeeded"),
            ("cluster/member/remove", """{"ID":18446744073709551615}""", HttpStatusCode.NotFound, "member not found"),
            ("lease/grant", """{"TTL":1.5}""", HttpStatusCode.BadRequest, "malformed JSON"),
            ("auth/role/get", """{"role":"root"}""", HttpStatusCode.BadRequest, "role name not found"),
            ("maintenance/alarm", """{"action":7}""", HttpStatusCode.BadRequest, "unknown alarm action"),
            ("maintenance/downgrade", """{"version":"3.4"}""", HttpStatusCode.BadRequest, "invalid downgrade target version"),
            ("maintenance/downgrade", """{"action":"CANCEL"}""", HttpStatusCode.BadRequest, "no inflight downgrade job"),
            ("maintenance/status", "", HttpStatusCode.OK, "\"version\":\"3.5"),
        ];
        foreach ((string path, string body, HttpStatusCode status, string part) in calls)
        {
            using StringContent content = new(body);
            using HttpResponseMessage response = await Http.PostAsync($"{server.Url}/v3/{path}", content);
            string answer = await response.Content.ReadAsStringAsync();
            Assert.Equal($"{path} {status}", $"{path} {response.StatusCode}");
            Assert.Contains(part, answer, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("kv/txn", """{"success":[{"request_range":null,"request_put":{"key":"YQ=="},"request_txn":null}],"failure":null}""", "response_put")]
    [InlineData("kv/txn", """{"compare":[{"key":"YQ==","target":"MOD","result":null,"version":null,"mod_revision":0,"value":null}]}""", "succeeded")]
    [InlineData("kv/put", """{"key":"YQ==","unknown":1e999,"others":[{"nested":-1e999}]}""", "revision")]
    [InlineData("lease/keepalive", """{"ID":"9","unknown":1e999}""", "result")]
    public async Task Null_leaves_a_field_unset_and_an_unknown_field_may_hold_any_number(string path, string body, string part)
    {
        await using TestServer server = await TestServer.StartAsync();
        using StringContent content = new(body);
        using HttpResponseMessage response = await Http.PostAsync($"{server.Url}/v3/{path}", content);
        Assert.Contains($"\"{part}\":", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_JSON_watch_replays_history_and_then_streams_new_events()
    {
        await using TestServer server = await TestServer.StartAsync();
        await PostAsync(server, "kv/put", """{"key":"Zm9v","value":"MQ=="}""");
        using HttpRequestMessage request = new(HttpMethod.Post, $"{server.Url}/v3/watch")
        {
            Content = new StringContent("""{"create_request":{"key":"Zm9v","start_revision":"1","prev_kv":true}}"""),
        };
        using HttpResponseMessage response = await Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using StreamReader lines = new(await response.Content.ReadAsStreamAsync());
        Assert.Contains("\"created\":true", await lines.ReadLineAsync(), StringComparison.Ordinal);
        Assert.Contains("\"value\":\"MQ==\"", await lines.ReadLineAsync(), StringComparison.Ordinal);
        await PostAsync(server, "kv/put", """{"key":"Zm9v","value":"Mg=="}""");
        string changed = (await lines.ReadLineAsync())!;
        Assert.Contains("\"value\":\"Mg==\"", changed, StringComparison.Ordinal);
        Assert.Contains("\"prev_kv\"", changed, StringComparison.Ordinal);
        await PostAsync(server, "kv/deleterange", """{"key":"Zm9v"}""");
        Assert.Contains("\"type\":\"DELETE\"", await lines.ReadLineAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_health_probe_and_metrics_endpoints_report_the_state_of_the_member()
    {
        await using TestServer server = await TestServer.StartAsync();
        Assert.Equal("""{"health":"true","reason":""}""", await Http.GetStringAsync($"{server.Url}/health"));
        Assert.Equal("ok\n", await Http.GetStringAsync($"{server.Url}/livez"));
        Assert.Contains("[+]linearizable_read ok\n", await Http.GetStringAsync($"{server.Url}/readyz?verbose"), StringComparison.Ordinal);
        string metrics = await Http.GetStringAsync($"{server.Url}/metrics");
        string[] needed = ["etcd_server_has_leader 1", "etcd_disk_wal_fsync_duration_seconds_bucket", "process_resident_memory_bytes "];
        foreach (string line in needed)
            Assert.Contains(line, metrics, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_metrics_port_does_not_serve_the_API()
    {
        int port = TestServer.FreePort();
        await using TestServer server = await TestServer.StartAsync($"--listen-metrics-urls=http://127.0.0.1:{port}");
        Assert.Contains("etcd_server_has_leader", await Http.GetStringAsync($"http://127.0.0.1:{port}/metrics"), StringComparison.Ordinal);
        using StringContent body = new("""{"key":"Zm9v","value":"YmFy"}""");
        using HttpResponseMessage put = await Http.PostAsync($"http://127.0.0.1:{port}/v3/kv/put", body);
        Assert.Equal(HttpStatusCode.NotFound, put.StatusCode);
    }

    [Long]
    [Fact]
    public async Task A_transaction_of_serializable_reads_needs_no_quorum()
    {
        TestServer[] members = await TestServer.StartThreeAsync(processes: 0);
        await using TestServer left = members[0];
        await Task.WhenAll(members[1..].Select(member => member.DisposeAsync().AsTask()));
        await PostAsync(left, "kv/txn", """{"success":[{"request_range":{"key":"Zm9v","serializable":true}}]}""");
    }

    [Fact, External]
    public async Task The_bytes_of_a_request_are_counted_once_over_gRPC_and_as_JSON()
    {
        await using TestServer server = await TestServer.StartAsync();
        await PostAsync(server, "kv/put", """{"key":"Zm9v","value":"YmFy"}""");
        Assert.Equal("OK\n", await Etcdctl.RunAsync(server, "put foo bar"));

        string metrics = await Http.GetStringAsync($"{server.Url}/metrics");
        Assert.Contains("etcd_network_client_grpc_received_bytes_total 20\n", metrics, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_stream_message_is_sent_as_one_HTTP_chunk()
    {
        await using TestServer server = await TestServer.StartAsync();
        foreach (int size in (int[])[5000, 300_000])
            await PostAsync(server, "kv/put", $$"""{"key":"Zm9v","value":"{{Seat.Base64(new string('x', size))}}"}""");
        const string Body = """{"create_request":{"key":"Zm9v","start_revision":"1"}}""";
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, server.Port);
        string request = $"POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: {Body.Length}\r\n\r\n{Body}";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
        using StreamReader response = new(client.GetStream());
        while (await response.ReadLineAsync() is { Length: > 0 })
        {
            // The headers.
        }
        for (int events = 0; events < 2;)
        {
            char[] chunk = new char[Convert.ToInt32(await response.ReadLineAsync(), 16) + 2];
            await response.ReadBlockAsync(chunk);
            events += JsonNode.Parse(new string(chunk))!["result"]!["events"]?.AsArray().Count ?? 0;
        }
    }

    [Theory]
    [InlineData("GET", "maintenance/snapshot", HttpStatusCode.NotImplemented)]
    [InlineData("GET", "auth/disable", HttpStatusCode.NotImplemented)]
    [InlineData("HEAD", "kv/put", HttpStatusCode.NotImplemented)]
    [InlineData("GET", "kv/range", HttpStatusCode.BadRequest)]
    [InlineData("OPTIONS", "kv/put", HttpStatusCode.OK)]
    public async Task Methods_other_than_POST_are_accepted_only_on_the_documented_paths(string method, string path, HttpStatusCode status)
    {
        await using TestServer server = await TestServer.StartAsync();
        using HttpRequestMessage request = new(new HttpMethod(method), $"{server.Url}/v3/{path}");
        using HttpResponseMessage response = await Http.SendAsync(request);
        Assert.Equal(status, response.StatusCode);
    }

    [Theory]
    [InlineData("raftkv")]
    [InlineData("etcd", Traits = ["Category", "External"])]
    public async Task A_WebSocket_carries_one_request_or_response_per_message(string program)
    {
        await using TestServer server = await (program == "etcd" ? TestServer.StartEtcdAsync(Programs.Require("etcd"), []) : TestServer.StartAsync());
        using ClientWebSocket watch = await ConnectAsync(server, "watch");
        Assert.Equal(true, (bool?)(await QueryAsync(watch, """{"create_request":{"key":"Zm9v"}}"""))["result"]!["created"]);
        string value = Seat.Base64(new string('x', 200_000));
        await PostAsync(server, "kv/put", $$"""{"key":"Zm9v","value":"{{value}}"}""");
        Assert.Equal(value, (string?)(await QueryAsync(watch, null))["result"]!["events"]![0]!["kv"]!["value"]);
        Assert.Equal(true, (bool?)(await QueryAsync(watch, """{"cancel_request":{}}"""))["result"]!["canceled"]);
    }

    [Fact]
    public async Task A_WebSocket_checks_the_origin_accepts_a_token_and_closes_from_either_side()
    {
        await using TestServer server = await TestServer.StartAsync("--cors=https://shop.example", "--bcrypt-cost=4");
        await Assert.ThrowsAsync<WebSocketException>(
            () => ConnectAsync(server, "watch", with => with.SetRequestHeader("Origin", "https://other.example")));
        using (ClientWebSocket watch = await ConnectAsync(server, "watch", with => with.SetRequestHeader("Origin", "https://shop.example")))
        {
            await QueryAsync(watch, """{"create_request":{"key":"Zm9v"}}""");
            await watch.CloseAsync(WebSocketCloseStatus.NormalClosure, null, default);
        }
        Assert.Contains("etcd_debugging_mvcc_watch_stream_total 0\n", await Http.GetStringAsync($"{server.Url}/metrics"), StringComparison.Ordinal);

        await PostAsync(server, "auth/user/add", """{"name":"root","password":"p"}""");
        await PostAsync(server, "auth/user/grant", """{"user":"root","role":"root"}""");
        await PostAsync(server, "auth/enable", "{}");
        using ClientWebSocket signIn = await ConnectAsync(server, "auth/authenticate");
        string token = (string)(await QueryAsync(signIn, """{"name":"root","password":"p"}"""))["token"]!;
        Assert.Equal(WebSocketMessageType.Close, (await signIn.ReceiveAsync(new byte[1], default)).MessageType);
        using ClientWebSocket nobody = await ConnectAsync(server, "kv/put");
        Assert.Equal("etcdserver: user name is empty", (string?)(await QueryAsync(nobody, """{"key":"Zm9v"}"""))["message"]);
        using ClientWebSocket root = await ConnectAsync(server, "kv/put", with => Array.ForEach(["Bearer", token], with.AddSubProtocol));
        Assert.Equal("2", (string?)(await QueryAsync(root, """{"key":"Zm9v"}"""))["header"]!["revision"]);
    }

    private static async Task<ClientWebSocket> ConnectAsync(TestServer server, string path, Action<ClientWebSocketOptions>? set = null)
    {
        ClientWebSocket socket = new();
        set?.Invoke(socket.Options);
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{server.Port}/v3/{path}"), default);
        return socket;
    }

    private static async Task<JsonNode> QueryAsync(ClientWebSocket socket, string? request)
    {
        if (request is not null)
            await socket.SendAsync(Encoding.UTF8.GetBytes(request), WebSocketMessageType.Text, endOfMessage: true, default);
        await using WebSocketStream message = WebSocketStream.CreateReadableMessageStream(socket);
        return (await JsonNode.ParseAsync(message).WaitAsync(Until.WaitLimit))!;
    }

    private static async Task PostAsync(TestServer server, string path, string body)
    {
        using StringContent content = new(body);
        using HttpResponseMessage response = await Http.PostAsync($"{server.Url}/v3/{path}", content);
        response.EnsureSuccessStatusCode();
    }
}
