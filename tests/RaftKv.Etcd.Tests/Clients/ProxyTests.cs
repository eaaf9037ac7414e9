namespace RaftKv.Etcd.Tests;

/// <summary>The two proxies of etcd's own program, in front of <c>raftkv</c>.</summary>
public sealed class ProxyTests
{
    [Theory, External]
    [InlineData("grpc-proxy")]
    [InlineData("gateway")]
    public async Task An_etcd_proxy_works_in_front_of_the_server(string kind)
    {
        string etcd = Programs.Require("etcd");
        System.Diagnostics.ProcessStartInfo watch = new(Programs.Require("etcdctl"));
        using TemporaryFolder folder = new();
        await using TestServer server = await TestServer.StartAsync();
        string at = $"127.0.0.1:{TestServer.FreePort()}";
        // grpc-proxy dials its advertised address, whose default is a fixed port.
        string[] flags = kind == "grpc-proxy" ? [$"--listen-addr={at}", $"--advertise-client-url={at}"] : [$"--listen-addr={at}"];
        await using ServerRun proxy = ServerRun.Apart([etcd, kind, "start", $"--endpoints=127.0.0.1:{server.Port}", .. flags], folder.Path);
        string[] through = [$"--endpoints={at}", "--command-timeout=60s", "--dial-timeout=60s"];
        async Task<string> RunAsync(params string[] words) => (await Programs.RunAsync("etcdctl", "", [.. through, .. words])).Output;

        await Until.True(async () => await RunAsync("put", "a", "1") == "OK\n", "the proxy serves");
        string lease = (await RunAsync("lease", "grant", "600")).Split(' ')[1];
        Assert.Equal("OK\n", await RunAsync("put", "a", "2", $"--lease={lease}"));
        Assert.Equal("a\n2\n", await RunAsync("get", "a"));
        Assert.Contains("keepalived", await RunAsync("lease", "keep-alive", "--once", lease), StringComparison.Ordinal);
        Assert.Equal("PUT\na\n1\nPUT\na\n2\n", await Programs.ReadLinesAsync(watch, [.. through, "watch", "a", "--rev=1"], 6));
        Assert.Equal("held\n", await RunAsync("lock", "m", "echo", "held"));
        Assert.Contains("is healthy", await RunAsync("endpoint", "health"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("grpc-proxy")]
    [InlineData("gateway")]
    public async Task A_proxy_subcommand_fails_and_advises_running_the_etcd_proxy(string kind)
    {
        (int exitCode, string output) = await Tool.RunAsync(kind, "start");
        Assert.Equal(2, exitCode);
        Assert.Contains("Run etcd's", output, StringComparison.Ordinal);
    }
}
