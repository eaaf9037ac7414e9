using System.Text.Json;
using RaftKv.Etcd.Tests.Lives;
using RaftKv.EtcdSamples;

namespace RaftKv.Etcd.Tests;

/// <summary>Whether a take-over will work can be known before etcd is stopped.</summary>
public sealed class CheckEtcdTests
{
    [Fact]
    public async Task Checking_a_stopped_etcd_leaves_its_files_unchanged()
    {
        using EtcdSample sample = new("single-3.5.30");
        string[] Listing() => [.. new DirectoryInfo(sample.Root).EnumerateFileSystemInfos("*", SearchOption.AllDirectories)
            .Select(entry => $"{entry.FullName} {entry.LastWriteTimeUtc:O}").Order(StringComparer.Ordinal)];
        string[] before = Listing();

        using JsonDocument found = JsonDocument.Parse(await Tool.SucceedAsync("check-etcd", $"--data-dir={sample.Root}", "-o", "json"));
        Assert.Equal(34, found.RootElement.GetProperty("revision").GetInt64());
        Assert.Equal(sample.Expected.GetProperty("member_id").GetString(), found.RootElement.GetProperty("member").GetString());
        Assert.Equal(before, Listing());
    }

    [Fact]
    public async Task An_unwritable_temporary_folder_is_reported_with_its_path_and_advice()
    {
        using EtcdSample sample = new("single-3.5.30");
        // Nothing can be created below a file, even by root.
        string unwritable = Path.Combine(sample.Root, "member", "snap", "db");

        await using ServerRun run = ServerRun.Apart(
            [.. ServerRun.Own[..^1], "check-etcd", $"--data-dir={sample.Root}"], sample.Root,
            new() { ["TMPDIR"] = unwritable, ["TMP"] = unwritable });

        Assert.Equal(1, await run.SettleAsync());
        await Until.True(() => run.Log.Contains("Set the environment variable TMP", StringComparison.Ordinal), "the advice is printed");
        Assert.Contains($"Cannot create a temporary folder in {unwritable}", run.Log, StringComparison.Ordinal);
    }

    [Fact, External]
    public async Task An_etcd_can_be_checked_while_it_writes()
    {
        await using EtcdLife life = new(seed: 1);
        await life.BeginAsync();
        LivingMember member = life.Members[0];
        using EtcdSession session = await EtcdSession.OpenAsync(member.Server!);
        for (int round = 0; round < 3; round++)
        {
            Task<string> check =
                Task.Run(() => Tool.SucceedAsync("check-etcd", $"--data-dir={member.DataDirectory}", $"--endpoints={member.Server!.Url}"));
            while (!check.IsCompleted)
                await session.Keys.PutAsync(new() { Key = EtcdSession.Bytes("k") }, session.Call);
            Assert.Contains("can be taken over: true", await check, StringComparison.Ordinal);
        }
    }

    [Fact, External]
    public async Task Checking_a_running_etcd_reports_what_would_prevent_a_takeover()
    {
        using TemporaryFolder data = new();
        await using TestServer etcd = await TestServer.StartEtcdAsync(Programs.Require("etcd"), [$"--data-dir={data.Path}"]);
        await using TestServer other = await TestServer.StartAsync();
        using EtcdSession session = await EtcdSession.OpenAsync(etcd);
        await session.Keys.PutAsync(new() { Key = EtcdSession.Bytes(new string('k', 40_000)) }, session.Call);

        foreach ((string url, string reason) in (ValueTuple<string, string>[])
        [
            (etcd.Url, $"{Path.Combine(data.Path, "member", "snap", "db")} holds a key of 40000 bytes"),
            (other.Url, "give that member's URL in --endpoints"),
            ($"http://127.0.0.1:{TestServer.FreePort()}", "give its URL in --endpoints"),
        ])
        {
            (int exitCode, string output) = await Tool.RunAsync("check-etcd", $"--data-dir={data.Path}", $"--endpoints={url}");
            Assert.Contains(reason, output, StringComparison.Ordinal);
            Assert.Equal(1, exitCode);
        }
    }
}
