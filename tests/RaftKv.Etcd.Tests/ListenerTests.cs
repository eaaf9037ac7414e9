using System.Net;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>What is served where.</summary>
public sealed class ListenerTests
{
    [Fact]
    public async Task HTTP_has_a_port_of_its_own_for_the_hosts_and_origins_that_are_allowed()
    {
        int port = TestServer.FreePort();
        await using TestServer server = await TestServer.StartAsync(
            $"--listen-client-http-urls=http://127.0.0.1:{port}", "--host-whitelist=orders", "--cors=https://shop.example");
        using HttpClient http = new();
        async Task<(HttpStatusCode, string?)> AskAsync(int at, string host, string origin)
        {
            using HttpRequestMessage request = new(HttpMethod.Post, $"http://127.0.0.1:{at}/v3/maintenance/status");
            request.Headers.Host = host;
            request.Headers.Add("Origin", origin);
            using HttpResponseMessage answer = await http.SendAsync(request);
            return (answer.StatusCode, answer.Headers.TryGetValues("Access-Control-Allow-Origin", out var told) ? told.Single() : null);
        }

        Assert.Equal((HttpStatusCode.OK, "https://shop.example"), await AskAsync(port, "orders", "https://shop.example"));
        Assert.Equal((HttpStatusCode.OK, null), await AskAsync(port, "orders", "https://other.example"));
        Assert.Equal((HttpStatusCode.MisdirectedRequest, null), await AskAsync(port, "other", "https://shop.example"));
        Assert.Equal((HttpStatusCode.NotFound, null), await AskAsync(server.Port, "orders", "https://shop.example"));
        Assert.Equal("OK\n", await Etcdctl.RunAsync(server, "put a b"));
    }

    [Fact]
    public async Task A_unix_socket_serves_in_the_place_of_one_that_was_left_behind()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "An empty file stands for the old socket, which only Linux treats alike.");
        using TemporaryFolder folder = new();
        string path = Path.Combine(folder.Path, "etcd.sock");
        await File.WriteAllBytesAsync(path, []);
        await using TestServer server = await TestServer.StartAsync(
            $"--listen-client-urls=unix://{path}", $"--listen-metrics-urls=http://127.0.0.1:{TestServer.FreePort()}", "--unsafe-no-fsync");
        Assert.Equal((0, "OK\n"), await Programs.RunAsync("etcdctl", "", $"--endpoints=unix://{path}", "put", "a", "b"));
    }

    [Fact]
    public async Task Ports_with_TLS_keep_to_what_they_are_for()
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
}
