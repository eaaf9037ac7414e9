using System.Net;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>What kubelets and monitors are told.</summary>
public sealed class ProbeTests
{
    [Long]
    [Fact]
    public async Task A_member_waiting_for_quorum_is_live_and_delays_calls_until_it_has_quorum()
    {
        using TemporaryFolder folder = new();
        Seat[] three = [new(folder.Path, "a"), new(folder.Path, "b"), new(folder.Path, "c")];
        Seat a = three[0];
        string metrics = $"http://127.0.0.1:{TestServer.FreePort()}";
        await using ServerRun alone = ServerRun.Here([.. a.Flags(three), $"--listen-metrics-urls={metrics}"]);
        await alone.ReportsAsync("serving metrics");

        using HttpClient http = new();
        foreach (string url in (string[])[metrics, a.ClientUrl])
        {
            Assert.Equal("ok\n", await http.GetStringAsync($"{url}/livez"));
            Assert.Contains("\"true\"", await http.GetStringAsync($"{url}/health?serializable=true"), StringComparison.Ordinal);
            Assert.Contains("etcd_server_has_leader 0\n", await http.GetStringAsync($"{url}/metrics"), StringComparison.Ordinal);
        }
        Assert.Equal((HttpStatusCode.ServiceUnavailable, """{"health":"false","reason":"RAFT NO LEADER"}"""), await a.GetAsync("/health"));
        Assert.Equal(4, (int)(await a.CallAsync("maintenance/status", timeout: TimeSpan.FromMilliseconds(50)))["code"]!);
        Assert.DoesNotContain("ready to serve", alone.Log, StringComparison.Ordinal);

        using Grpc.Net.Client.GrpcChannel channel = Grpc.Net.Client.GrpcChannel.ForAddress(a.ClientUrl);
        Task<Wire.StatusResponse> held = new Wire.Maintenance.MaintenanceClient(channel).StatusAsync(new Wire.StatusRequest()).ResponseAsync;
        await using ServerRun second = ServerRun.Here(three[1].Flags(three));
        Assert.NotEqual(0UL, (await held).Leader);
    }

    [Fact]
    public async Task A_member_that_waits_for_a_quorum_answers_TLS_probes_and_stops_cleanly()
    {
        Requires.Tls();
        using TemporaryFolder folder = new();
        (Seat a, Seat b) = (new(folder.Path, "a"), new(folder.Path, "b"));
        string url = $"https://127.0.0.1:{a.ClientPort}";
        await using ServerRun alone = ServerRun.Here([.. a.Flags(a, b), "--auto-tls", $"--listen-client-urls={url}"]);
        await alone.ReportsAsync("now serving");
        using HttpClient http = SelfSigned.Client(a.DataDirectory);
        http.DefaultRequestVersion = HttpVersion.Version20;
        using HttpResponseMessage live = await http.GetAsync($"{url}/livez");
        Assert.Equal((HttpStatusCode.OK, HttpVersion.Version11), (live.StatusCode, live.Version));
        await alone.DisposeAsync();
        Assert.Equal(0, await alone.Ended);
    }

    [Fact]
    public async Task Alarms_fail_the_probes_that_do_not_exclude_them()
    {
        using TemporaryFolder folder = new();
        Seat a = new(folder.Path, "a");
        await using ServerRun run = await ServerRun.Here(a.Flags()).ServesAsync();
        async Task RaiseAsync(string alarm) =>
            await a.SucceedAsync("maintenance/alarm", $$"""{"action":"ACTIVATE","alarm":"{{alarm}}","memberID":"{{await a.IdAsync()}}"}""");

        await RaiseAsync("NOSPACE");
        Assert.Equal(HttpStatusCode.OK, (await a.GetAsync("/readyz")).Status);
        await RaiseAsync("CORRUPT");
        (HttpStatusCode status, string body) = await a.GetAsync("/readyz");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, status);
        Assert.Contains("[-]data_corruption failed: alarm activated: CORRUPT", body, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, (await a.GetAsync("/readyz?exclude=data_corruption")).Status);
        Assert.Contains("ALARM CORRUPT", (await a.GetAsync("/health?exclude=NOSPACE")).Body, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, (await a.GetAsync("/health?exclude=NOSPACE&exclude=CORRUPT")).Status);
    }
}
