using System.IO.Compression;
using System.Text.Json.Nodes;
using RaftKv.Etcd;

namespace RaftKv.Cli.Tests.Serve;

/// <summary>What people and scripts read in the log, and how the process ends.</summary>
public sealed class ServerLogTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact, Long]
    public async Task A_server_that_stops_while_another_is_down_logs_that_the_quorum_ends()
    {
        Seat[] three = [new(_folder.Path, "a"), new(_folder.Path, "b"), new(_folder.Path, "c")];
        await using ServerRun remaining = ServerRun.Here(three[1].Flags(three));
        await using ServerRun stopping = await ServerRun.Here(three[2].Flags(three)).ServesAsync();

        await stopping.DisposeAsync();

        Assert.Contains("leaves the cluster without a quorum", stopping.Log, StringComparison.Ordinal);
    }

    [Long, Slow]
    [Fact]
    public async Task The_log_has_the_lines_that_tools_wait_for_and_a_removed_member_exits_with_zero()
    {
        (Seat a, Seat b) = (WithTopBit("a"), new(_folder.Path, "b"));
        await using ServerRun first = await ServerRun.Here(a.Flags()).ServesAsync();
        ulong added = await AddWithTopBitAsync(a, b);
        string[] joining = [.. b.Flags(a, b), "--initial-cluster-state=existing"];
        await using ServerRun second = await ServerRun.Here(joining).ServesAsync();
        string one = $"{await a.IdAsync():x}";

        await first.ReportsAsync($"{one} became leader at term");
        await first.ReportsAsync($"established TCP streaming connection with remote peer\",\"local-member-id\":\"{one}\"");
        await first.ReportsAsync($"\"remote-peer-id\":\"{added:x}\"");
        await second.ReportsAsync($"raft.node: {added:x} elected leader {one} at term");
        await second.ReportsAsync($"published local member to cluster through raft\",\"local-member-id\":\"{added:x}\"");
        foreach (ulong id in (ulong[])[added, await a.IdAsync()])
            Assert.DoesNotContain($"{EtcdIds.Node(id)}", first.Log, StringComparison.Ordinal);

        await Until.True(async () => (await a.CallAsync("cluster/member/promote", $$"""{"ID":"{{added}}"}"""))["code"] is null, "it votes");
        await a.SucceedAsync("cluster/member/remove", $$"""{"ID":"{{added}}"}""");
        Assert.Equal(0, await second.Ended.WaitAsync(Until.WaitLimit));
        Assert.Contains("the member has been permanently removed from the cluster", second.Log, StringComparison.Ordinal);
        await using ServerRun again = ServerRun.Here([.. joining, "--log-level=error"]);
        Assert.Equal(0, await again.SettleAsync());
        Assert.Contains("the member has been permanently removed from the cluster", again.Log, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("error")]
    [InlineData("fatal")]
    public async Task Invalid_settings_are_reported_at_every_log_level(string level)
    {
        await using ServerRun run =
            ServerRun.Here([.. new Seat(_folder.Path, "a").Flags(new Seat(_folder.Path, "b")), $"--log-level={level}"]);

        Assert.Equal(1, await run.SettleAsync());
        Assert.Matches("failed to verify flags.*initial.cluster", run.Log);
    }

    [Long]
    [Fact]
    public async Task The_log_writes_no_escape_codes_to_a_terminal()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The options of script are those of Linux.");
        Seat a = new(_folder.Path, "a");
        string command = string.Join(' ', ServerRun.Own.Concat(a.Flags()).Select(word => $"'{word}'"));
        string[] inTerminal = [Programs.Require("script"), "-qc", command, "/dev/null"];
        await using ServerRun run = await ServerRun.Apart(inTerminal, _folder.Path, new() { ["TERM"] = "xterm" }).ServesAsync();
        Assert.DoesNotContain('\e', run.Log);
    }

    [Fact]
    public async Task The_console_log_format_separates_its_fields_with_tabs()
    {
        await using ServerRun run = await ServerRun.Here([.. new Seat(_folder.Path, "a").Flags(), "--log-format=console"]).ServesAsync();
        string[] parts = run.Log.Split('\n')[0].Split('\t');
        Assert.Equal(["info", "raftkv", "starting an etcd server"], parts[1..4]);
        Assert.Equal("a", (string)JsonNode.Parse(parts[4])!["name"]!);
    }

    [Long]
    [Fact]
    public async Task A_full_log_is_rotated_and_compressed_and_the_oldest_files_are_deleted()
    {
        string Named(string name) => Path.Combine(_folder.Path, name);
        string full = new string('x', (1 << 20) - 1) + "\n";
        await File.WriteAllTextAsync(Named("etcd.log"), full);
        foreach (string name in (string[])["etcd-2001-01-01T00-00-00.000.log.gz", "etcd-2002-01-01T00-00-00.000.log.gz", "etcd-notes.log"])
            await File.WriteAllTextAsync(Named(name), "");
        string[] flags =
        [
            .. new Seat(_folder.Path, "a").Flags(), $"--log-outputs={Named("etcd.log")},stderr", "--enable-log-rotation",
            """--log-rotation-config-json={"maxsize": 1, "maxbackups": 2, "compress": true}""",
        ];
        await (await ServerRun.Here(flags).ServesAsync()).DisposeAsync();

        string[] left = [.. Directory.GetFiles(_folder.Path).Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal)];
        Assert.Equal(["etcd-2002-01-01T00-00-00.000.log.gz", left[1], "etcd-notes.log", "etcd.log"], left);
        using StreamReader packed = new(new GZipStream(File.OpenRead(Named(left[1])), CompressionMode.Decompress));
        Assert.Equal(full, await packed.ReadToEndAsync());
        Assert.Contains("starting an etcd server", File.ReadLines(Named("etcd.log")).First(), StringComparison.Ordinal);
    }

    private Seat WithTopBit(string name) => Enumerable.Range(0, 100).Select(_ => new Seat(_folder.Path, name))
        .First(seat => EtcdIds.Member([seat.PeerUrl], "etcd-cluster") > long.MaxValue);

    // The number depends on the second in which it is added.
    private static async Task<ulong> AddWithTopBitAsync(Seat at, Seat added)
    {
        ulong id = 0;
        await Until.True(
            async () =>
            {
                if (EtcdIds.Member([added.PeerUrl], "", TimeProvider.System.GetUtcNow()) <= long.MaxValue)
                    return false;
                JsonNode response = await at.SucceedAsync("cluster/member/add", $$"""{"peerURLs":["{{added.PeerUrl}}"],"isLearner":true}""");
                id = ulong.Parse((string)response["member"]!["ID"]!, null);
                return true;
            },
            "a member would get a number with its top bit set");
        return id;
    }
}
