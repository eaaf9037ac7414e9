using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftKv.Etcd.Tests.Support;
using RaftKv.EtcdSamples;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>What cannot be taken over is told in one sentence, and stays as it is.</summary>
public sealed class TakeoverRefusalTests
{
    private const string Sample = "single-3.5.30";

    [Fact]
    public async Task A_takeover_is_refused_while_etcd_runs_on_the_directory()
    {
        using EtcdSample sample = new(Sample);
        if (await TestServer.StartEtcdAsync($"--data-dir={sample.Root}") is not { } etcd)
            return;
        await using (etcd)
            Assert.Contains("in use by a running etcd", await RefuseAsync(sample.Root), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_takeover_of_a_directory_without_a_log_is_refused_and_changes_nothing()
    {
        using EtcdSample sample = new(Sample);
        Directory.Delete(Path.Combine(sample.Root, "member/wal"), recursive: true);
        Assert.Contains("holds no etcd log", await RefuseAsync(sample.Root), StringComparison.Ordinal);
        Assert.Equal(["member"], Directory.GetFileSystemEntries(sample.Root).Select(Path.GetFileName));
    }

    [Fact]
    public async Task A_member_whose_peers_still_run_etcd_fails_and_explains_how_to_migrate()
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        using TcpListener peer = new(IPAddress.Loopback, 0);
        peer.Start();
        string cluster = $"a=http://127.0.0.1:{TestServer.FreePort()},b=http://{peer.LocalEndpoint}";
        string folder = Path.Combine(sample.Root, "restored");
        string snapshot = Path.Combine(sample.Root, "snapshot.db");
        await Tool.SucceedAsync("snapshot", "restore", snapshot, $"--data-dir={folder}", $"--initial-cluster={cluster}");
        Task responding = RespondAsync(peer);
        Assert.Contains("stop all members, then start all of them as raftkv", await RefuseAsync(Path.Combine(folder, "a")), StringComparison.Ordinal);
        await responding;
    }

    [Fact]
    public async Task A_takeover_on_a_full_disk_leaves_the_etcd_files_unchanged()
    {
        using EtcdSample sample = new("restored-three-3.5.30");
        using SmallFileSystem disk = new(megabytes: 3);
        string data = Path.Combine(disk.Path, "data");
        Directory.CreateDirectory(data);
        Assert.Equal(0, (await Programs.RunAsync("cp", "", "-r", Path.Combine(sample.Root, "r1", "member"), data)).ExitCode);
        Assert.Contains("as much free space as the database takes", await RefuseAsync(data, "--force-new-cluster"), StringComparison.Ordinal);
        Assert.Equal(["member"], Directory.GetFileSystemEntries(data).Select(Path.GetFileName));
        Assert.Equal(["snap", "wal"], Directory.GetFileSystemEntries(Path.Combine(data, "member")).Select(Path.GetFileName).Order());
    }

    [Fact]
    public async Task A_takeover_of_a_read_only_directory_fails_and_names_the_directory()
    {
        using EtcdSample sample = new("restored-three-3.5.30");
        using SmallFileSystem disk = new(megabytes: 8);
        string data = Path.Combine(disk.Path, "data");
        Directory.CreateDirectory(data);
        Assert.Equal(0, (await Programs.RunAsync("cp", "", "-r", Path.Combine(sample.Root, "r1", "member"), data)).ExitCode);
        disk.Protect();
        string refusal = await RefuseAsync(data, "--force-new-cluster");
        Assert.Contains($"etcd's data cannot be converted in {data}", refusal, StringComparison.Ordinal);
        Assert.Contains("make sure that the directory is writable", refusal, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_takeover_is_refused_until_the_v2_keys_are_deleted()
    {
        using TemporaryFolder data = new();
        string[] flags = [$"--data-dir={data.Path}", "--enable-v2"];
        async Task<bool> QueryAsync(HttpMethod method)
        {
            if (await TestServer.StartEtcdAsync(flags) is not { } etcd)
                return false;
            await using (etcd)
            {
                using HttpClient client = new();
                using HttpRequestMessage request = new(method, $"{etcd.Url}/v2/keys/old/key?value=1");
                using HttpResponseMessage response = await client.SendAsync(request);
                response.EnsureSuccessStatusCode();
                Assert.Equal("OK\n", await Etcdctl.RunAsync(etcd, "put new 1"));
            }
            return true;
        }
        if (!await QueryAsync(HttpMethod.Put))
            return;
        Assert.Contains("old v2 store, such as /old/key", await RefuseAsync(data.Path), StringComparison.Ordinal);
        await QueryAsync(HttpMethod.Delete);
        await using TestServer server = await TestServer.StartAsync($"--data-dir={data.Path}");
        Assert.Equal("new\n1\n", await Etcdctl.RunAsync(server, "get new"));
    }

    [Fact]
    public async Task The_etcd_files_can_be_discarded_only_after_a_takeover()
    {
        using EtcdSample sample = new(Sample);
        Assert.Contains("are the only copy", (await Tool.RunAsync("discard-etcd", $"--data-dir={sample.Root}")).Output, StringComparison.Ordinal);
        await using (await TestServer.StartAsync($"--data-dir={sample.Root}"))
        {
        }
        await Tool.SucceedAsync("discard-etcd", $"--data-dir={sample.Root}");
        await using TestServer server = await TestServer.StartAsync($"--data-dir={sample.Root}");
        await ExpectedState.RequireAsync(server, sample);
    }

    private static async Task<string> RefuseAsync(string directory, params string[] flags)
    {
        (int exitCode, string output) = await TestServer.RunAsync(new Dictionary<string, string>(),
            [$"--data-dir={directory}", $"--listen-peer-urls=http://127.0.0.1:{TestServer.FreePort()}", .. flags]);
        Assert.Equal(1, exitCode);
        return output;
    }

    // As the port does on which members of etcd talk to each other.
    private static async Task RespondAsync(TcpListener peer)
    {
        using TcpClient client = await peer.AcceptTcpClientAsync();
        await using NetworkStream stream = client.GetStream();
        byte[] request = new byte[4096];
        Assert.True(await stream.ReadAsync(request) > 0);
        const string Version = """{"etcdserver":"3.5.30","etcdcluster":"3.5.0"}""";
        await stream.WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\nContent-Length: {Version.Length}\r\n\r\n{Version}"));
    }
}
