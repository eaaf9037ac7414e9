using System.Text.Json;
using RaftKv.EtcdSamples;

namespace RaftKv.Cli.Tests.Clusters;

/// <summary>The commands of <c>raftkv</c> beside its server.</summary>
public sealed class ToolTests
{
    private const string Sample = "snapshot-3.5.30";

    [Theory]
    [InlineData("snapshot")]
    [InlineData("export")]
    [InlineData("check-etcd")]
    [InlineData("discard-etcd")]
    [InlineData("check")]
    [InlineData("inspect")]
    [InlineData("salvage")]
    [InlineData("force-new-cluster")]
    [InlineData("bench")]
    [InlineData("top")]
    public async Task Each_command_prints_its_usage_and_rejects_unknown_flags(string command)
    {
        Assert.Contains(command, (await Tool.RunAsync("--help")).Output, StringComparison.Ordinal);
        Assert.Contains("Usage:", await Tool.SucceedAsync(command, "--help"), StringComparison.Ordinal);
        Assert.Equal(2, (await Tool.RunAsync(command, "--no-such-flag")).ExitCode);
    }

    [Fact]
    public async Task Offline_commands_work_on_a_stopped_member_and_refuse_a_running_one()
    {
        using EtcdSample sample = new("single-3.5.30");
        string directory = $"--data-dir={sample.Root}";
        string copy = $"--output={Path.Combine(sample.Root, "copy")}";
        await using (await TestServer.StartAsync(directory))
        {
            foreach (string[] command in (string[][])[["check", directory], ["inspect", directory], ["salvage", directory, copy]])
            {
                (int exitCode, string output) = await Tool.RunAsync(command);
                Assert.Equal((1, true), (exitCode, output.Contains("in use by a running member", StringComparison.Ordinal)));
            }
        }
        Assert.True(Json(await Tool.SucceedAsync("check", directory, "-o", "json")).GetProperty("sound").GetBoolean());
        Assert.Equal(34, Json(await Tool.SucceedAsync("inspect", directory, "-o", "json")).GetProperty("revision").GetInt64());
        Assert.Equal(12, Json(await Tool.SucceedAsync("salvage", directory, copy, "-o", "json")).GetProperty("keys").GetInt64());
        Assert.Contains("revision: 34", await Tool.SucceedAsync("inspect", directory), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Bench_top_snapshot_and_export_work_on_a_running_cluster()
    {
        using EtcdSample sample = new(Sample);
        await using TestServer server = await TestServer.StartAsync();
        string endpoints = $"--endpoints={server.Url}";
        JsonElement measured = Json(await Tool.SucceedAsync("bench", "put", endpoints, "--total=200", "--clients=10", "-o", "json"));
        Assert.True(measured.GetProperty("requests/s").GetDouble() > 0);
        JsonElement member = Json(await Tool.SucceedAsync("top", "--once", endpoints, "-o", "json")).GetProperty("members")[0];
        Assert.Equal(("leader", 201), (member.GetProperty("role").GetString(), member.GetProperty("revision").GetInt64()));
        // The export must not take this name for its temporary snapshot.
        string file = Path.Combine(sample.Root, "out.snapshot");
        Assert.Equal(file, Json(await Tool.SucceedAsync("snapshot", "save", file, endpoints, "-o", "json")).GetProperty("file").GetString());
        JsonElement exported = Json(await Tool.SucceedAsync("export", $"--output={Path.Combine(sample.Root, "out")}", endpoints, "-o", "json"));
        Assert.Equal(201, exported.GetProperty("revision").GetInt64());
        Assert.Equal(201, Json(await Tool.SucceedAsync("snapshot", "status", file, "-w", "json")).GetProperty("revision").GetInt64());
    }

    [Fact, External]
    public async Task A_snapshot_is_restored_for_all_members_with_a_bumped_revision()
    {
        using EtcdSample sample = new(Sample);
        string snapshot = Path.Combine(sample.Root, "snapshot.db");
        string folder = Path.Combine(sample.Root, "restored");
        (string Name, int Port)[] members = [("a", TestServer.FreePort()), ("b", TestServer.FreePort()), ("c", TestServer.FreePort())];
        string cluster = string.Join(',', members.Select(member => $"{member.Name}=http://127.0.0.1:{member.Port}"));
        string[] flags = ["snapshot", "restore", snapshot, $"--data-dir={folder}", $"--initial-cluster={cluster}", "--bump-revision=1000"];
        Assert.Equal(1, (await Tool.RunAsync(flags)).ExitCode);
        await Tool.SucceedAsync([.. flags, "--mark-compacted"]);
        TestServer[] servers = await Task.WhenAll(members.Select(member => TestServer.StartAsync(
            $"--name={member.Name}", $"--data-dir={Path.Combine(folder, member.Name)}", $"--initial-cluster={cluster}",
            $"--listen-peer-urls=http://127.0.0.1:{member.Port}", $"--initial-advertise-peer-urls=http://127.0.0.1:{member.Port}")));
        try
        {
            Assert.Contains("\"Revision\" : 1028", await Etcdctl.RunAsync(servers[0], "put next 1 -w fields"), StringComparison.Ordinal);
            Assert.Contains("compacted", await Etcdctl.RunAsync(servers[1], "get next --rev=1026"), StringComparison.Ordinal);
            Assert.Contains("app/k5", await Etcdctl.RunAsync(servers[2], "get app/k5"), StringComparison.Ordinal);
        }
        finally
        {
            foreach (TestServer server in servers)
                await server.DisposeAsync();
        }
    }

    private static JsonElement Json(string output)
    {
        using JsonDocument document = JsonDocument.Parse(output);
        return document.RootElement.Clone();
    }
}
