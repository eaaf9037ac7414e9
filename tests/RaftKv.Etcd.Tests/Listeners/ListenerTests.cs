using System.Net;
using System.Net.Sockets;
using Grpc.Net.Client;
using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>What is served where.</summary>
public sealed class ListenerTests
{
    [Fact, External]
    public async Task A_separate_HTTP_port_enforces_the_allowed_hosts_and_origins()
    {
        int port = TestServer.FreePort();
        await using TestServer server = await TestServer.StartAsync(
            $"--listen-client-http-urls=http://127.0.0.1:{port}", "--host-whitelist=orders", "--cors=https://shop.example");
        using HttpClient http = new();
        async Task<(HttpStatusCode, string?)> QueryAsync(int at, string host, string origin)
        {
            using HttpRequestMessage request = new(HttpMethod.Post, $"http://127.0.0.1:{at}/v3/maintenance/status");
            request.Headers.Host = host;
            request.Headers.Add("Origin", origin);
            using HttpResponseMessage response = await http.SendAsync(request);
            return (response.StatusCode, response.Headers.TryGetValues("Access-Control-Allow-Origin", out var reported) ? reported.Single() : null);
        }

        Assert.Equal((HttpStatusCode.OK, "https://shop.example"), await QueryAsync(port, "orders", "https://shop.example"));
        Assert.Equal((HttpStatusCode.Forbidden, null), await QueryAsync(port, "orders", "https://other.example"));
        Assert.Equal((HttpStatusCode.MisdirectedRequest, null), await QueryAsync(port, "other", "https://shop.example"));
        Assert.Equal((HttpStatusCode.NotFound, null), await QueryAsync(server.Port, "orders", "https://shop.example"));
        Assert.Equal("OK\n", await Etcdctl.RunAsync(server, "put a b"));
    }

    [Fact, External]
    public async Task A_Unix_socket_listener_replaces_a_stale_socket_file()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "An empty file stands for the old socket, which only Linux treats alike.");
        using TemporaryFolder folder = new();
        string path = Path.Combine(folder.Path, "etcd.sock");
        await File.WriteAllBytesAsync(path, []);
        await using TestServer server = await TestServer.StartAsync(
            $"--listen-client-urls=unix://{path}", $"--listen-metrics-urls=http://127.0.0.1:{TestServer.FreePort()}", "--unsafe-no-fsync");
        Assert.Equal((0, "OK\n"), await Programs.RunAsync("etcdctl", "", $"--endpoints=unix://{path}", "put", "a", "b"));
    }

    [Fact, External]
    public async Task A_TLS_metrics_port_does_not_serve_the_API()
    {
        using CertificateFolder files = new();
        int port = TestServer.FreePort();
        await using TestServer server = await TestServer.StartSecureAsync(files, $"--listen-metrics-urls=https://127.0.0.1:{port}");
        string[] put = [$"--cacert={files["ca.crt"]}", $"--cert={files["client.crt"]}", $"--key={files["client.key"]}", "put", "a", "b"];
        async Task<string> PutAsync(int at) =>
            (await Programs.RunAsync("etcdctl", "", [$"--endpoints=https://127.0.0.1:{at}", "--command-timeout=60s", .. put])).Output;

        Assert.Equal("OK\n", await PutAsync(server.Port));
        Assert.Contains("404", await PutAsync(port), StringComparison.Ordinal);
    }

    [Long, Slow]
    [Theory]
    [InlineData("0.0.0.0")]
    [InlineData("[::]")]
    public async Task A_wildcard_address_listens_on_IPv4_and_IPv6(string all)
    {
        Assert.SkipUnless(Socket.OSSupportsIPv6, "There is no IPv6.");
        string unshare = Programs.Require("unshare");
        string[] inside = ["-rn", "sh", "-c"];
        string up = $"{Programs.Require("ip")} link set lo up";
        Assert.SkipUnless((await Programs.RunAsync("unshare", "", [.. inside, up])).ExitCode == 0, "Network namespaces are not allowed.");
        using TemporaryFolder folder = new();
        string server = string.Join(' ', ServerRun.Own.Select(word => $"'{word}'"));
        string query = $"{Programs.Require("curl")} -sf --noproxy '*' --retry 100 --retry-connrefused --retry-delay 1";
        string script = $"{up}; {server} --listen-client-urls=http://{all}:2379 --advertise-client-urls=http://localhost:2379 2>log & "
            + $"{query} http://127.0.0.1:2379/livez && {query} --retry 0 'http://[::1]:2379/livez'; s=$?; kill $!; wait; exit $s";
        await using ServerRun run = ServerRun.Apart([unshare, .. inside, script], folder.Path);
        Assert.Equal((0, "ok\nok"), (await run.Ended.WaitAsync(Until.WaitLimit), run.Log.Replace("\n\n", "\n", StringComparison.Ordinal).Trim()));
    }

    [Fact]
    public async Task One_port_serves_with_and_without_TLS()
    {
        Requires.Tls();
        using TemporaryFolder folder = new();
        Seat a = new(folder.Path, "a");
        string secure = $"https://127.0.0.1:{a.ClientPort}";
        await using ServerRun run = await ServerRun.Here(
            [.. a.Flags(), "--auto-tls", $"--listen-client-urls={a.ClientUrl},{secure},http://localhost:{a.ClientPort}"]).ServesAsync();
        using HttpClient http = SelfSigned.Client(a.DataDirectory);
        foreach (string url in (string[])[a.ClientUrl, secure])
        {
            Assert.Equal("ok\n", await http.GetStringAsync($"{url}/livez"));
            using GrpcChannel channel = GrpcChannel.ForAddress(url, new GrpcChannelOptions { HttpClient = http });
            Assert.NotEqual(0UL, (await new Wire.Maintenance.MaintenanceClient(channel).StatusAsync(new Wire.StatusRequest())).Leader);
        }
    }

    [Fact, External]
    public async Task A_unix_socket_serves_with_TLS()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The client knows no unix sockets there.");
        using CertificateFolder files = new();
        using TemporaryFolder folder = new();
        string url = $"unixs://{folder.Path}/etcd.sock";
        await using TestServer server = await TestServer.StartSecureAsync(files, $"--listen-client-urls={url}");
        string[] secure = [$"--cert={files["client.crt"]}", $"--key={files["client.key"]}", "--insecure-skip-tls-verify", "--command-timeout=60s"];
        Assert.Equal((0, "OK\n"), await Programs.RunAsync("etcdctl", "", [$"--endpoints={url}", .. secure, "put", "a", "b"]));
    }

    [Fact]
    public async Task The_stream_limit_is_advertised_in_the_HTTP2_settings()
    {
        await using TestServer server = await TestServer.StartAsync("--max-concurrent-streams=7");
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, server.Port);
        await client.GetStream().WriteAsync((byte[])[.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0]);
        byte[] header = new byte[9];
        await client.GetStream().ReadExactlyAsync(header);
        byte[] settings = new byte[header[2]];
        await client.GetStream().ReadExactlyAsync(settings);
        Assert.Contains([0, 3, 0, 0, 0, 7], settings.Chunk(6));
    }

    [Fact]
    public async Task Two_servers_share_a_port_only_if_both_enable_port_reuse()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Systems differ in what sharing a port means.");
        await using TestServer first = await TestServer.StartAsync("--socket-reuse-port");
        await using TestServer second = await TestServer.StartAsync("--socket-reuse-port", $"--listen-client-urls={first.Url}");
        using TemporaryFolder folder = new();
        await using ServerRun third = ServerRun.Here([.. new Seat(folder.Path, "c").Flags(), $"--listen-client-urls={first.Url}"]);
        Assert.Equal(1, await third.SettleAsync());
    }

    [Long, Slow]
    [Fact]
    public async Task Idle_connections_cannot_exhaust_the_file_descriptors_needed_by_the_log_and_active_clients()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The limit is read as Linux tells it.");
        using TemporaryFolder folder = new();
        Seat a = new(folder.Path, "a");
        string[] limited = ["/bin/sh", "-c", "ulimit -n 256; exec \"$@\"", "sh", .. ServerRun.Own, .. a.Flags()];
        await using ServerRun run = await ServerRun.Apart(limited, folder.Path).ServesAsync();
        TcpClient[] idle = [.. Enumerable.Range(0, 300).Select(_ => new TcpClient())];
        try
        {
            foreach (TcpClient client in idle)
                await client.ConnectAsync(IPAddress.Loopback, a.ClientPort);
            // More than one file of the log holds.
            string value = Convert.ToBase64String(System.Security.Cryptography.RandomNumberGenerator.GetBytes(1_400_000));
            for (int i = 0; i < 50; i++)
                await a.SucceedAsync("kv/put", $$"""{"key":"aw==","value":"{{value}}"}""");
            await run.ReportsAsync("idle or new ones are closed");
        }
        finally
        {
            Array.ForEach(idle, client => client.Dispose());
        }
    }
}
