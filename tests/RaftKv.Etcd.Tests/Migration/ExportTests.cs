using System.Text.Json.Nodes;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Net.Client;
using RaftKv.Cli;
using RaftKv.Cli.Takeover;
using RaftKv.Etcd.Tests.Support;
using RaftKv.EtcdFiles;
using RaftKv.EtcdSamples;

namespace RaftKv.Etcd.Tests;

/// <summary>The way back: a real etcd starts on what was exported, and answers as the one did from which it came.</summary>
public sealed class ExportTests
{
    [Theory, External, Slow]
    [InlineData("single-3.5.30", true)]
    [InlineData("single-3.4.23", false)]
    [InlineData("replay-3.5.30", false)]
    public async Task Etcd_starts_on_the_export_of_data_that_was_taken_over_from_etcd(string name, bool isRunning)
    {
        Programs.Require("etcd");
        using EtcdSample sample = new(name);
        string target = Path.Combine(sample.Root, "exported");
        await using (TestServer server = await TestServer.StartAsync($"--data-dir={sample.Root}"))
        {
            if (isRunning)
                await Tool.SucceedAsync(["export", $"--output={target}", $"--endpoints={server.Url}", .. Root(sample)]);
        }
        if (!isRunning)
            await Tool.SucceedAsync("export", $"--output={target}", $"--data-dir={sample.Root}");
        await using TestServer etcd = (await TestServer.StartEtcdAsync($"--data-dir={target}"))!;
        await ExpectedState.RequireAsync(etcd, sample);
        Assert.Equal("OK\n", await Etcdctl.RunAsync(etcd, $"put after 1 {string.Join(' ', Root(sample))}"));
    }

    // Patroni refuses a member whose term is below one that it has seen in the same cluster.
    [Theory, External, Slow]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_term_does_not_fall_when_etcd_starts_on_an_export(bool isRunning)
    {
        string etcd = Programs.Require("etcd");
        using TemporaryFolder folder = new();
        Seat seat = new(folder.Path, "a");
        string exported = Path.Combine(folder.Path, "exported");
        await using (ServerRun original = ServerRun.Apart([etcd, .. seat.Flags()], folder.Path))
            await WriteAsync(seat);
        (string Cluster, long Term) before = await ServeAndExportAsync(seat, exported, isRunning);

        await using (ServerRun back = ServerRun.Apart([etcd, .. seat.Flags(), $"--data-dir={exported}"], folder.Path))
        {
            (string cluster, long term) = await WriteAsync(seat);
            Assert.Equal(before.Cluster, cluster);
            Assert.InRange(term, before.Term + 1, long.MaxValue);
        }
        using EtcdDirectory used = EtcdDirectory.Open(exported);
        Assert.Null(EtcdOrigin.GetBackupFingerprint(used));
    }

    [Fact]
    public async Task An_unused_export_is_taken_over_like_a_restored_directory_and_keeps_its_term()
    {
        using TemporaryFolder folder = new();
        Seat seat = new(folder.Path, "a");
        string exported = Path.Combine(folder.Path, "exported");
        (_, long term) = await ServeAndExportAsync(seat, exported, isRunning: true);
        using (EtcdDirectory unused = EtcdDirectory.Open(exported))
        {
            Assert.Equal((1UL, (ulong)term), (unused.Log.LastTerm, unused.Log.State.Term));
            Assert.NotNull(EtcdOrigin.GetBackupFingerprint(unused));
        }

        await using ServerRun back = await ServerRun.Here([.. seat.Flags(), $"--data-dir={exported}"]).ServesAsync();

        Assert.InRange((await WriteAsync(seat)).Term, term + 1, long.MaxValue);
        Assert.Equal("4", (string?)(await seat.SucceedAsync("kv/range", """{"key":"aw=="}"""))["kvs"]![0]!["version"]);
    }

    [Fact, External]
    public async Task An_alarm_survives_an_export_and_a_new_takeover()
    {
        using EtcdSample sample = new("single-3.4.23");
        string exported = Path.Combine(sample.Root, "exported");
        await using (TestServer server = await TestServer.StartAsync($"--data-dir={sample.Root}"))
        {
            using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
            await new Maintenance.MaintenanceClient(channel).AlarmAsync(new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Activate,
                Alarm = AlarmType.Nospace,
                MemberID = EtcdSample.Id(sample.Expected.GetProperty("member_id")),
            });
            await Tool.SucceedAsync("export", $"--output={exported}", $"--endpoints={server.Url}");
        }
        await using TestServer back = await TestServer.StartAsync($"--data-dir={exported}");
        Assert.Contains("alarm:NOSPACE", await Etcdctl.RunAsync(back, "alarm list"), StringComparison.Ordinal);
        Assert.Contains("database space exceeded", await Etcdctl.RunAsync(back, "put a 1"), StringComparison.Ordinal);
        Assert.Contains("alarm:NOSPACE", await Etcdctl.RunAsync(back, "alarm disarm"), StringComparison.Ordinal);
        Assert.Equal("OK\n", await Etcdctl.RunAsync(back, "put a 1"));
    }

    [Fact, Long]
    public async Task The_download_of_an_export_has_no_name_that_could_outlast_a_kill()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows lists the file until its handle is closed, which a kill does too.");
        using TemporaryFolder folder = new();
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        await new KV.KVClient(channel).PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8("large"), Value = ByteString.CopyFrom(Incompressible.Bytes(1 << 20)) });
        await using TcpRelay relay = new(server.Port);
        Task downloadIsStalled = relay.FreezeAfterAsync(100_000);
        using CancellationTokenSource stop = new();

        Task export = CommandLine.RunAsync(
            "raftkv", ["export", $"--output={Path.Combine(folder.Path, "out")}", $"--endpoints={relay.Url}"],
            new Surroundings(TextWriter.Null, TextWriter.Null, new Dictionary<string, string>(), stop.Token));
        await Task.WhenAny(downloadIsStalled, export);
        string[] files = Directory.GetFileSystemEntries(folder.Path);
        await stop.CancelAsync();
        await export;

        Assert.True(downloadIsStalled.IsCompleted);
        Assert.Empty(files);
    }

    // Each start of a single member raises its term.
    private static async Task<(string Cluster, long Term)> ServeAndExportAsync(Seat seat, string output, bool isRunning)
    {
        (string, long) last = default;
        for (int startsLeft = 2; startsLeft >= 0; startsLeft--)
        {
            await using ServerRun run = await ServerRun.Here(seat.Flags()).ServesAsync();
            last = await WriteAsync(seat);
            if (startsLeft == 0 && isRunning)
                await Tool.SucceedAsync("export", $"--output={output}", $"--endpoints={seat.ClientUrl}");
        }
        if (!isRunning)
            await Tool.SucceedAsync("export", $"--output={output}", $"--data-dir={seat.DataDirectory}");
        return last;
    }

    private static async Task<(string Cluster, long Term)> WriteAsync(Seat seat)
    {
        JsonNode? header = null;
        await Until.True(
            async () => await Record.ExceptionAsync(async () => header = (await seat.PutAsync("k"))["header"]) is null && header is not null,
            "the member serves");
        return ((string)header!["cluster_id"]!, long.Parse((string)header["raft_term"]!, null));
    }

    private static string[] Root(EtcdSample sample) => sample.Expected.GetProperty("auth").GetProperty("enabled").GetBoolean()
        ? [$"--user=root:{sample.About.GetProperty("passwords").GetProperty("root").GetString()}"]
        : [];
}
