using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd.Tests.Support;
using RaftKv.EtcdSamples;
using RaftKv.Hosting;

namespace RaftKv.Etcd.Tests;

/// <summary>A member is live but not ready while its store opens, so that no probe ends a long restore or takeover.</summary>
public sealed class StartupProbeTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly HttpClient _http = new();
    private readonly string _metrics = $"http://127.0.0.1:{TestServer.FreePort()}";

    private string Backups => Path.Combine(_folder.Path, "backups");

    [Fact, Long]
    public async Task A_server_is_live_but_not_ready_until_its_restore_ends()
    {
        await SaveOneKeyAsync();
        Seat[] three = [new(_folder.Path, "a"), new(_folder.Path, "b"), new(_folder.Path, "c")];
        await using ServerRun alone = ServerRun.Here([.. three[0].Flags(three), $"--restore-folder={Backups}", $"--listen-metrics-urls={_metrics}"]);
        await alone.ReportsAsync("the leader restores the backup");

        await AssertLiveButNotReadyAsync(_metrics);
        await AssertLiveButNotReadyAsync(three[0].ClientUrl);
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync($"{_metrics}/v3/kv/range"));
        Assert.Equal(14, (int)(await three[0].PutAsync("early"))["code"]!);

        await using ServerRun second = ServerRun.Here([.. three[1].Flags(three), $"--restore-folder={Backups}"]);
        await alone.ServesAsync();
        await Until.True(async () => await StatusAsync($"{_metrics}/readyz") == HttpStatusCode.OK, "the server is ready");
        Assert.Equal("1", (string?)(await three[0].SucceedAsync("kv/range", """{"key":"AA==","range_end":"AA=="}"""))["count"]);
    }

    [Fact]
    public async Task A_restoring_server_answers_TLS_probes_and_frees_its_ports_when_it_stops()
    {
        Requires.Tls();
        Directory.CreateDirectory(Backups);
        (Seat a, Seat b) = (new(_folder.Path, "a"), new(_folder.Path, "b"));
        string url = $"https://127.0.0.1:{a.ClientPort}";
        await using ServerRun alone = ServerRun.Here([.. a.Flags(a, b), "--auto-tls", $"--listen-client-urls={url}", $"--restore-folder={Backups}"]);
        await alone.ReportsAsync("the leader restores the backup");
        using HttpClient http = SelfSigned.Client(a.DataDirectory);
        http.DefaultRequestVersion = HttpVersion.Version20;

        using HttpResponseMessage live = await http.GetAsync($"{url}/livez");
        await alone.DisposeAsync();

        Assert.Equal((HttpStatusCode.OK, HttpVersion.Version11, 0), (live.StatusCode, live.Version, await alone.Ended));
        await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync($"{url}/livez"));
    }

    [Fact, Long]
    public async Task A_server_is_live_but_not_ready_while_it_takes_over_a_directory_of_etcd()
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        using TcpListener peer = new(IPAddress.Loopback, 0);
        peer.Start();
        Seat a = new(Path.Combine(_folder.Path, "restored"), "a");
        await Tool.SucceedAsync(
            "snapshot", "restore", Path.Combine(sample.Root, "snapshot.db"), $"--data-dir={Path.GetDirectoryName(a.DataDirectory)}",
            $"--initial-cluster=a={a.PeerUrl},b=http://{peer.LocalEndpoint}");
        await using ServerRun run = ServerRun.Here([.. a.Places, $"--listen-metrics-urls={_metrics}"]);

        // The takeover begins by asking whether the other member still runs etcd.
        using TcpClient request = await peer.AcceptTcpClientAsync().WaitAsync(Until.WaitLimit);

        foreach (string url in (string[])[_metrics, a.ClientUrl])
            Assert.Equal("ok\n", await _http.GetStringAsync($"{url}/livez"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusAsync($"{_metrics}/readyz"));
    }

    [Fact]
    public async Task An_application_is_live_but_not_ready_while_it_waits_for_its_restore()
    {
        Directory.CreateDirectory(Backups);
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls(_metrics);
        builder.Configuration.AddInMemoryCollection(
            Enumerable.Range(1, 3).ToDictionary(static id => $"RaftKv:Members:{id}", static string? (_) => $"127.0.0.1:{TestServer.FreePort()}"));
        builder.Configuration["RaftKv:NodeId"] = "1";
        builder.Configuration["RaftKv:DataDirectory"] = Path.Combine(_folder.Path, "application");
        builder.Configuration["RaftKv:Restore:Folder"] = Backups;
        builder.AddRaftKv();
        builder.Services.AddHealthChecks().AddRaftKv();
        IPEndPoint apiAddress = new(IPAddress.Loopback, TestServer.FreePort());
        builder.Services.AddEtcdApi(static api => api.WaitsForCluster = true).AddEtcdServer(apiAddress);
        await using WebApplication app = builder.Build();
        foreach (string tag in (string[])["live", "ready"])
            app.MapHealthChecks($"/{tag}", new() { Predicate = check => check.Tags.Contains(tag) });
        await app.StartAsync();

        Assert.Equal(HttpStatusCode.OK, await StatusAsync($"{_metrics}/live"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusAsync($"{_metrics}/ready"));
        await AssertLiveButNotReadyAsync($"http://{apiAddress}");
        await app.StopAsync();
    }

    public void Dispose()
    {
        _http.Dispose();
        _folder.Dispose();
    }

    private async Task AssertLiveButNotReadyAsync(string url)
    {
        foreach (string path in (string[])["livez", "livez/serializable_read", "health?exclude=NOSPACE&serializable=true"])
            Assert.Equal((path, HttpStatusCode.OK), (path, await StatusAsync($"{url}/{path}")));
        foreach (string path in (string[])["readyz", "readyz?exclude=linearizable_read", "health"])
            Assert.Equal((path, HttpStatusCode.ServiceUnavailable), (path, await StatusAsync($"{url}/{path}")));
        Assert.Contains("etcd_server_has_leader 0\n", await _http.GetStringAsync($"{url}/metrics"), StringComparison.Ordinal);
    }

    private async Task<HttpStatusCode> StatusAsync(string url)
    {
        using HttpResponseMessage response = await _http.GetAsync(url);
        return response.StatusCode;
    }

    private async Task SaveOneKeyAsync()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = new MemoryDirectory(),
            RequestTimeout = Until.WaitLimit,
            Backup = new() { Folder = Backups, Interval = TimeSpan.FromMilliseconds(10) },
        });
        await store.PutAsync("key", "v");
        await Until.True(() => store.BackupStatus!.Revision == 2, "the key is saved");
    }
}
