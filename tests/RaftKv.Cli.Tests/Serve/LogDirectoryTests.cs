using System.Text.Json.Nodes;

namespace RaftKv.Cli.Tests.Serve;

/// <summary>The server and its tools with <c>--wal-dir</c>.</summary>
public sealed class LogDirectoryTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly Seat _seat;

    public LogDirectoryTests() => _seat = new Seat(_folder.Path, "data");

    private string Data => $"--data-dir={At("data")}";

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task The_log_is_stored_in_the_WAL_directory_and_the_tools_find_it_there()
    {
        await PutAsync("a", Wal("wal"));

        Assert.Equal((true, false), (HoldsLog("wal/raftkv"), HoldsLog("data/member")));
        Assert.True((bool)JsonNode.Parse(await Tool.SucceedAsync("check", Data, "-o", "json"))!["log checked"]!);
        Assert.NotEmpty(JsonNode.Parse(await Tool.SucceedAsync("inspect", Data, "-o", "json"))!["segments"]!.AsArray());
        string exported = await Tool.SucceedAsync("export", Data, $"--output={At("exported")}");
        Assert.Contains("revision 2", exported, StringComparison.Ordinal);
        Assert.Contains("or etcd replays its old log", exported, StringComparison.Ordinal);
        await Tool.SucceedAsync("force-new-cluster", Data, "--yes");
        Directory.Move(At("wal"), At("moved"));
        Assert.Equal(1, (await Tool.RunAsync("check", Data)).ExitCode);
        await Tool.SucceedAsync("check", Data, Wal("moved"));
        await Tool.SucceedAsync("salvage", Data, Wal("moved"), $"--output={At("salvaged")}");
        Assert.Equal(2, await PutAsync("b", Wal("moved"), "--force-new-cluster"));
    }

    [Fact]
    public async Task A_missing_or_foreign_WAL_directory_fails_startup_without_data_loss()
    {
        await PutAsync("a", Wal("wal"));

        await RefusedAsync($"It was last in {At("wal/raftkv")}", Wal("unmounted"));
        await RefusedAsync($"It was last in {At("wal/raftkv")}", Wal("unmounted"), "--force-new-cluster");
        await RefusedAsync($"It was last in {At("wal/raftkv")}");
        Directory.Move(At("data"), At("away"));
        await RefusedAsync("belongs to another data directory", Wal("wal"));
        Directory.Delete(At("data"), recursive: true);
        Directory.Move(At("away"), At("data"));

        Assert.Equal(2, await PutAsync("b", Wal("wal")));
    }

    [Long]
    [Fact]
    public async Task A_log_moves_out_of_the_data_directory_once_its_WAL_folder_exists()
    {
        await PutAsync("a");
        await using (ServerRun run = await ServerRun.Here([.. _seat.Flags(), Wal("wal")]).ServesAsync())
            await run.ReportsAsync("the log stays in the data directory");
        Directory.CreateDirectory(At("wal/raftkv"));

        Assert.Equal(2, await PutAsync("b", Wal("wal")));

        Assert.Equal((true, false), (HoldsLog("wal/raftkv"), HoldsLog("data/member")));
    }

    [Long]
    [Theory]
    [InlineData("data")]
    [InlineData("data/member/wal")]
    public async Task A_WAL_directory_among_the_data_files_of_the_member_is_ignored(string location)
    {
        await PutAsync("a", Wal(location));

        Assert.True(HoldsLog("data/member/raftkv/wal"));
        Assert.Equal(2, await PutAsync("b", Wal(location)));
    }

    [Long]
    [Fact]
    public async Task A_snapshot_is_restored_into_the_data_and_WAL_directories()
    {
        await using (await ServerRun.Here([.. _seat.Flags(), Wal("wal")]).ServesAsync())
        {
            await _seat.PutAsync("a");
            await Tool.SucceedAsync("snapshot", "save", At("saved.db"), $"--endpoints={_seat.ClientUrl}");
        }
        Directory.Delete(At("data"), recursive: true);
        string[] restore = ["snapshot", "restore", At("saved.db"), Data, Wal("wal"), "--name=data", $"--initial-cluster={Seat.Cluster(_seat)}"];
        Assert.Contains("move its files elsewhere", (await Tool.RunAsync(restore)).Output, StringComparison.Ordinal);
        Directory.Move(At("wal"), At("old-wal"));

        await Tool.SucceedAsync(restore);

        Assert.Equal(2, await PutAsync("b", Wal("wal")));
        Assert.Equal((true, false), (HoldsLog("wal/raftkv"), HoldsLog("data/member")));
        Assert.Contains("log was not found", await Tool.SucceedAsync("discard-etcd", Data), StringComparison.Ordinal);
        Assert.Equal(3, await PutAsync("c", Wal("wal")));
    }

    [Fact, External]
    public async Task A_second_takeover_after_etcd_ran_again_moves_the_first_log_to_superseded()
    {
        string etcd = Programs.Require("etcd");
        for (int round = 1; round <= 2; round++)
        {
            await using (await ServerRun.Apart([etcd, .. _seat.Flags(), Wal("wal")], _folder.Path).ServesAsync())
                await _seat.PutAsync($"by etcd {round}");
            await using (await ServerRun.Here([.. _seat.Flags(), Wal("wal")]).ServesAsync())
                Assert.Equal(round, await CountAsync());
        }

        Assert.Equal((true, true, false), (HoldsLog("wal/raftkv"), HoldsLog("wal/superseded"), HoldsLog("data/member")));
        string time = Path.GetFileName(Assert.Single(Directory.GetDirectories(At("wal/superseded"))));
        await Tool.SucceedAsync("check", $"--data-dir={At($"data/superseded/{time}")}", Wal($"wal/superseded/{time}"));
    }

    [Fact, External]
    public async Task A_log_that_etcd_left_is_not_replayed_over_a_restored_backup()
    {
        Programs.Require("etcdutl");
        await PutByEtcdAsync("old");
        await using (await ServerRun.Here([.. _seat.Flags(), Wal("wal")]).ServesAsync())
        {
            await _seat.SucceedAsync("kv/deleterange", """{"key":"AA==","range_end":"AA=="}""");
            await SaveAsync();
        }
        await RestoreAsync(Wal("other"));
        await RefusedAsync("was not written by the restore", Wal("wal"));
        await RestoreAsync();

        await RefusedAsync("holds another log that matches the database", Wal("wal"));
        Array.ForEach(Directory.GetFiles(At("wal"), "*.wal"), File.Delete);
        await RefusedAsync("before it was replaced", Wal("wal"));
        Directory.Delete(At("wal/raftkv"), recursive: true);

        Assert.Equal(1, await PutAsync("new", Wal("wal")));
    }

    [Theory, External, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_etcd_that_ran_after_a_restore_is_taken_over_with_its_writes(bool isLogCopied)
    {
        Programs.Require("etcd");
        await RestoreOneKeyAsync();
        Directory.CreateDirectory(At("wal"));
        foreach (string file in isLogCopied ? Directory.GetFiles(At("data/member/wal")) : [])
            File.Copy(file, At($"wal/{Path.GetFileName(file)}"));
        await PutByEtcdAsync("b");

        await RefusedAsync("holds no etcd log", Wal("unmounted"));
        Assert.Equal(3, await PutAsync("c", Wal("wal")));
    }

    [Fact, External]
    public async Task A_backup_restored_without_a_WAL_directory_can_be_served_with_one()
    {
        await RestoreOneKeyAsync();
        Directory.CreateDirectory(At("wal"));

        Assert.Equal(2, await PutAsync("b", Wal("wal")));
        Assert.Equal(3, await PutAsync("c", Wal("wal")));
        Assert.True(HoldsLog("wal/raftkv"));
    }

    [Fact, External]
    public async Task After_etcd_and_raftkv_both_wrote_startup_fails_until_the_etcd_log_is_discarded()
    {
        await PutByEtcdAsync("a");
        await PutAsync("b", Wal("wal"));
        await PutByEtcdAsync("c");
        await RefusedAsync($"and its log {At("wal/raftkv")}", Wal("wal"));

        string output = await Tool.SucceedAsync("discard-etcd", "--force", Data, Wal("wal"));

        Assert.Contains($"Removed the log of etcd in {At("wal")}", output, StringComparison.Ordinal);
        Assert.Equal([At("wal/raftkv")], Directory.GetFileSystemEntries(At("wal")));
        Assert.Equal(3, await PutAsync("d", Wal("wal")));
    }

    [Fact, External]
    public async Task Discarding_etcd_files_keeps_the_log_of_another_member()
    {
        await RestoreOneKeyAsync();
        await PutAsync("b");
        await Tool.SucceedAsync(
            "snapshot", "restore", At("saved.db"), $"--data-dir={At("x")}", Wal("other"), "--name=x", "--initial-cluster=x=http://127.0.0.1:1");

        Assert.Contains("a different member", (await Tool.RunAsync("discard-etcd", Data, Wal("other"))).Output, StringComparison.Ordinal);

        Assert.Equal((true, true), (HoldsLog("other"), HoldsLog("data/member/wal")));
        await Tool.SucceedAsync("discard-etcd", Data, Wal("data/member/wal"));
    }

    private async Task PutByEtcdAsync(string key)
    {
        await using ServerRun run = await ServerRun.Apart([Programs.Require("etcd"), .. _seat.Flags(), Wal("wal")], _folder.Path).ServesAsync();
        await _seat.PutAsync(key);
        // It writes the database to disk, whichever way etcd is ended.
        await _seat.SucceedAsync("maintenance/hash", "{}");
    }

    private Task<string> SaveAsync() => Tool.SucceedAsync("snapshot", "save", At("saved.db"), $"--endpoints={_seat.ClientUrl}");

    private async Task RestoreOneKeyAsync()
    {
        Programs.Require("etcdutl");
        await using (await ServerRun.Here([.. _seat.Flags()]).ServesAsync())
        {
            await _seat.PutAsync("a");
            await SaveAsync();
        }
        await RestoreAsync();
    }

    private async Task RestoreAsync(params string[] flags)
    {
        Directory.Delete(At("data"), recursive: true);
        string cluster = Seat.Cluster(_seat);
        string[] member = ["--name=data", $"--initial-cluster={cluster}", $"--initial-advertise-peer-urls={cluster["data=".Length..]}"];
        Assert.Equal(0, (await Programs.RunAsync("etcdutl", "", ["snapshot", "restore", At("saved.db"), Data, .. member, .. flags])).ExitCode);
    }

    private string At(string name) => Path.GetFullPath(name, _folder.Path);

    private string Wal(string name) => $"--wal-dir={At(name)}";

    private bool HoldsLog(string name) => Directory.EnumerateFiles(At(name), "*.wal", SearchOption.AllDirectories).Any();

    private async Task<int> CountAsync() =>
        (await _seat.SucceedAsync("kv/range", """{"key":"AA==","range_end":"AA=="}"""))["kvs"]!.AsArray().Count;

    // Tells how many keys there are then.
    private async Task<int> PutAsync(string key, params string[] flags)
    {
        await using ServerRun run = await ServerRun.Here([.. _seat.Flags(), .. flags]).ServesAsync();
        await _seat.PutAsync(key);
        return await CountAsync();
    }

    private async Task RefusedAsync(string words, params string[] flags)
    {
        await using ServerRun run = ServerRun.Here([.. _seat.Flags(), .. flags]);
        Assert.Equal(1, await run.SettleAsync());
        await run.ReportsAsync(words.Replace("\\", "\\\\", StringComparison.Ordinal));
    }
}
