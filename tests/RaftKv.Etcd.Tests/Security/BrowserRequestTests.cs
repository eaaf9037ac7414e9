using System.Net;
using System.Net.WebSockets;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>Source: docs/operating/security.md, "Requests from browsers".</summary>
public sealed class BrowserRequestTests
{
    private const string Put = """{"key":"YQ=="}""";
    private const string Listed = "https://shop.example";
    private const string Foreign = "https://other.example";

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData(Listed)]
    public async Task The_gateway_refuses_an_origin_that_is_not_listed_before_the_call_runs(string? listed)
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(listed is null ? null : options => options.AllowedOrigins.Add(listed));
        int port = api.LoopbackPort;

        foreach (string origin in (string[])[Foreign, "null", "http://127.0.0.1:1", $"{Listed}.other.example"])
        {
            HttpCall put = await HttpCall.PostAsync(port, "kv/put", Put, ("Origin", origin));
            HttpCall preflight = await HttpCall.SendAsync(HttpMethod.Options, port, "/v3beta/kv/put", null, ("Origin", origin));
            Assert.All([put, preflight], static call => Assert.Equal((HttpStatusCode.Forbidden, null), (call.Status, call.AllowedOrigin)));
            Assert.Contains("AllowedOrigins", put.Body, StringComparison.Ordinal);
            using ClientWebSocket socket = new();
            socket.Options.SetRequestHeader("Origin", origin);
            await Assert.ThrowsAsync<WebSocketException>(() => socket.ConnectAsync(new Uri($"ws://127.0.0.1:{port}/v3/watch"), default));
        }

        Assert.Null(await api.Store.GetAsync("a"));
        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(port, "kv/put", Put, ("Origin", $"http://127.0.0.1:{port}"))).Status);
    }

    [Theory]
    [InlineData("--name=default", null)]
    [InlineData("--cors=", null)]
    [InlineData("--cors=*", "*")]
    public async Task The_server_lists_no_origin_by_default(string flag, string? allowed)
    {
        await using TestServer server = await TestServer.StartAsync(flag);

        HttpCall put = await HttpCall.PostAsync(server.Port, "kv/put", Put, ("Origin", Foreign));

        Assert.Equal((allowed is null ? HttpStatusCode.Forbidden : HttpStatusCode.OK, allowed), (put.Status, put.AllowedOrigin));
    }

    [Fact]
    public async Task A_listed_origin_may_read_the_probes_and_the_metrics()
    {
        await using TestServer server = await TestServer.StartAsync($"--cors={Listed}");
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(static options => options.AllowedOrigins.Add(Listed));

        foreach (int port in (int[])[server.Port, api.LoopbackPort])
        {
            foreach (string path in (string[])["/health", "/livez", "/readyz", "/version", "/metrics"])
            {
                HttpCall read = await HttpCall.GetAsync(port, path, ("Origin", Listed));
                HttpCall preflight = await HttpCall.SendAsync(HttpMethod.Options, port, path, null, ("Origin", Listed));
                Assert.All([read, preflight], static call => Assert.Equal((HttpStatusCode.OK, Listed), (call.Status, call.AllowedOrigin)));
                Assert.Null((await HttpCall.GetAsync(port, path, ("Origin", Foreign))).AllowedOrigin);
            }
        }
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("*", false)]
    [InlineData("shop.example;*.orders.example", true)]
    public async Task A_page_reaches_the_gateway_only_by_an_address_or_a_listed_name(string allowedHosts, bool isListed)
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(
            static options => options.ClientUrls.Add("http://etcd.example:2379"), builder => builder.Configuration["AllowedHosts"] = allowedHosts);

        foreach ((string host, bool passes) in (ValueTuple<string, bool>[])
        [
            ("other.example", false), ("localhost.other.example", false), ("127.0.0.1.other.example", false), ("a.orders.example", isListed),
            ("localhost", true), ("shop.localhost", true), ("10.0.0.1", true), ("[::1]", true), ("etcd.example", true),
        ])
        {
            HttpCall put = await HttpCall.PostAsync(api.LoopbackPort, "kv/put", Put, ("Host", $"{host}:2379"), ("Origin", $"http://{host}:2379"));
            Assert.Equal((host, passes ? HttpStatusCode.OK : HttpStatusCode.Forbidden), (host, put.Status));
        }
        Assert.Equal(HttpStatusCode.OK, (await HttpCall.PostAsync(api.LoopbackPort, "kv/put", Put, ("Host", "other.example"))).Status);
    }

    [Theory]
    [InlineData("--name=default", HttpStatusCode.Forbidden)]
    [InlineData("--host-whitelist=", HttpStatusCode.Forbidden)]
    [InlineData("--host-whitelist=*,orders", HttpStatusCode.OK)]
    public async Task The_console_and_the_gateway_of_the_server_check_the_host_name(string flag, HttpStatusCode expected)
    {
        await using TestServer server = await TestServer.StartAsync("--enable-console", flag);

        HttpCall keys = await HttpCall.GetAsync(server.Port, "/console/api/keys", ("Host", "orders"));
        HttpCall put = await HttpCall.PostAsync(server.Port, "kv/put", Put, ("Host", "orders"), ("Origin", "http://orders"));

        Assert.Equal((expected, expected), (keys.Status, put.Status));
        Assert.Equal(HttpStatusCode.OK, (await HttpCall.GetAsync(server.Port, "/console/api/keys")).Status);
    }
}
