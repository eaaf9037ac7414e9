using System.Diagnostics;
using System.Net;
using System.Text.Json.Nodes;
using Etcdserverpb;
using RaftKv.Etcd.Takeover;
using RaftKv.Etcd.Tests.Lives;
using RaftKv.EtcdSamples;
using RaftKv.Raft;
using RaftKv.Storage.Local;
using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Offline;

/// <summary>The commands for stopped members take the directories of servers and of applications, and backups of both forms.</summary>
public sealed class OfflineToolTests : IDisposable
{
    private const long Bumped = StoreRecovery.RevisionBump + 4;

    private readonly TemporaryFolder _folder = new();

    [Fact]
    public async Task An_applications_directory_and_its_backup_are_checked_inspected_and_salvaged()
    {
        await using (KeyValueStore running = await WriteAsync())
            Assert.Contains("in use by a running member", await FailAsync("check", $"--data-dir={Named("app")}"), StringComparison.Ordinal);

        foreach (string source in (string[])["app", "backup"])
        {
            string named = $"--data-dir={Named(source)}";
            Assert.True((bool)(await JsonAsync("check", named))["sound"]!);
            Assert.Equal(4, (long)(await JsonAsync("inspect", named))["revision"]!);
            Assert.Equal(2, (long)(await JsonAsync("salvage", named, $"--output={Named($"of-{source}")}"))["keys"]!);
            await Tool.SucceedAsync("snapshot", "restore", Named($"of-{source}/store.db"), "--embedded", $"--data-dir={Named($"new-{source}")}",
                "--node-id=1");
            await using KeyValueStore store = await OpenAsync($"new-{source}");
            Assert.Equal("2", (await store.GetAsync("a"))?.ValueText);
            Assert.Equal(Bumped + 1, (await store.PutAsync("c", "")).Revision);
        }
    }

    [Theory]
    [InlineData("wal", "is missing: ")]
    [InlineData("store", "is missing or too old")]
    public async Task Check_and_the_start_report_the_same_missing_files(string folder, string report)
    {
        await (await WriteAsync()).DisposeAsync();
        // The log of a restored member begins after its store, so it cannot replace the store.
        await Tool.SucceedAsync("snapshot", "restore", Named("backup"), "--embedded", $"--data-dir={Named("new")}");
        await (await OpenAsync("new")).DisposeAsync();
        Array.ForEach(Directory.GetFiles(Named($"new/{folder}")), File.Delete);

        string output = await FailAsync("check", $"--data-dir={Named("new")}");

        Assert.Contains("sound: false", output, StringComparison.Ordinal);
        Assert.Contains(report, output, StringComparison.Ordinal);
        Assert.Contains(report, (await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("new"))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Salvage_replays_the_writes_after_the_last_checkpoint()
    {
        await WriteAfterCheckpointAsync();

        JsonNode report = await JsonAsync("salvage", $"--data-dir={Named("app")}", $"--output={Named("copy")}");

        Assert.Equal((true, 3), ((bool)report["complete"]!, (long)report["keys"]!));
    }

    [Theory]
    [InlineData("missing", "The log is missing")]
    [InlineData("damaged", "The log cannot be read")]
    public async Task Salvage_reports_the_writes_after_the_last_checkpoint_as_lost(string log, string loss)
    {
        await WriteAfterCheckpointAsync();
        foreach (string segment in Directory.GetFiles(Named("app/wal"), "*.wal"))
        {
            if (log == "missing")
                File.Delete(segment);
            else
                await File.WriteAllBytesAsync(segment, Enumerable.Repeat((byte)7, 1 << 16).ToArray());
        }

        JsonNode report = JsonNode.Parse(await FailAsync("salvage", $"--data-dir={Named("app")}", $"--output={Named("copy")}", "-o", "json"))!;

        Assert.Equal((false, 2), ((bool)report["complete"]!, (long)report["keys"]!));
        Assert.Contains(loss, (string?)Assert.Single(report["losses"]!.AsArray()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Neither_an_application_nor_a_server_starts_in_the_directory_of_a_local_store()
    {
        Seat seat = new(_folder.Path, "local");
        LocalStore.Open(seat.DataDirectory).Dispose();
        string[] entries = Directory.GetFileSystemEntries(seat.DataDirectory);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("local"));
        await using ServerRun server = ServerRun.Here(seat.Flags());

        Assert.Equal((RaftKvError.WrongDirectory, 1), (refusal.Error, await server.SettleAsync()));
        Assert.All([refusal.Message, server.Log], static text => Assert.Contains("holds a LocalStore", text, StringComparison.Ordinal));
        Assert.Equal(entries.Order(), Directory.GetFileSystemEntries(seat.DataDirectory).Order());
    }

    [Theory]
    [InlineData("snapshot", "--name=default")]
    [InlineData("backup", "--mark-compacted=false")]
    [InlineData("backup", "--embedded")]
    public async Task A_restore_accepts_a_new_volume_with_lost_and_found(string file, string flag)
    {
        await (await WriteAsync()).DisposeAsync();
        Directory.CreateDirectory(Named("volume/lost+found"));

        await Tool.SucceedAsync("snapshot", "restore", Named(file), $"--data-dir={Named("volume")}", flag);

        Assert.True(File.Exists(Named(flag == "--embedded" ? "volume/identity" : "volume/member/snap/db")));
    }

    [Theory]
    [External, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_on_a_read_only_mount_is_checked_inspected_and_salvaged(bool isLogElsewhere)
    {
        KeyValueStoreOptions options = new() { DataDirectory = Named("disk/app"), LogDirectory = isLogElsewhere ? Named("disk/log") : null };
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options))
            await store.PutAsync("a", "1");
        // A copy need not have the lock file.
        if (isLogElsewhere)
            File.Delete(Named("disk/app/LOCK"));
        string unshare = Programs.Require("unshare");
        string[] inside = ["--map-root-user", "--mount", "sh", "-c", "mount --bind -o ro \"$0\" \"$0\" && exec \"$@\"", Named("disk")];
        Assert.SkipUnless((await Programs.RunAsync(new ProcessStartInfo(unshare), [.. inside, "true"])).ExitCode == 0, "Mounting is not allowed.");

        foreach (string[] command in (string[][])[["check"], ["inspect"], ["salvage", $"--output={Named("copy")}"]])
        {
            string tool = Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll");
            (int exitCode, string output) = await Programs.RunAsync(
                new ProcessStartInfo(unshare), [.. inside, "dotnet", tool, .. command, $"--data-dir={Named("disk/app")}"]);
            Assert.True(exitCode == 0, output);
        }
        Assert.Equal(1, (long)(await JsonAsync("inspect", $"--data-dir={Named("copy/store.db")}"))["keys"]!);
    }

    [Fact]
    public async Task Snapshot_status_and_restore_reject_a_truncated_or_corrupt_backup()
    {
        await (await WriteAsync()).DisposeAsync();
        JsonNode status = await JsonAsync("snapshot", "status", Named("backup"));
        Assert.Equal(("raftkv", 4, 2), ((string?)status["format"], (long)status["revision"]!, (long)status["totalKey"]!));

        byte[] bytes = await File.ReadAllBytesAsync(Named("backup"));
        await File.WriteAllBytesAsync(Named("cut"), bytes[..(bytes.Length / 2)]);
        await File.WriteAllBytesAsync(Named("short"), bytes[..^1]);
        bytes[bytes.Length / 2] ^= 1;
        await File.WriteAllBytesAsync(Named("damaged"), bytes);
        foreach (string file in (string[])[Named("cut"), Named("short"), Named("damaged")])
        {
            Assert.Contains(file, await FailAsync("snapshot", "status", file), StringComparison.Ordinal);
            string[] refusals =
            [
                await FailAsync("snapshot", "restore", file, $"--data-dir={Named("server")}"),
                await FailAsync("snapshot", "restore", file, "--embedded", $"--data-dir={Named("new")}"),
            ];
            Assert.All(refusals, refusal => Assert.Contains($"{file} is damaged", refusal, StringComparison.Ordinal));
            await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync("new"));
        }
    }

    [Long]
    [Theory]
    [InlineData("backup")]
    [InlineData("snapshot")]
    public async Task Three_applications_start_from_a_backup_in_either_format(string file)
    {
        await (await WriteAsync()).DisposeAsync();
        Dictionary<NodeId, EndPoint> members = Enumerable.Range(1, 3)
            .ToDictionary(id => new NodeId(id), EndPoint (_) => new IPEndPoint(IPAddress.Loopback, TestServer.FreePort()));
        JsonNode made = await JsonAsync("snapshot", "restore", Named(file), "--embedded", $"--data-dir={Named("new")}", "--cluster-id=again",
            $"--members={string.Join(',', members.Select(member => $"{member.Key}={member.Value}"))}");
        long revision = (long)made["revision"]!;
        Assert.InRange(revision, Bumped, 1L << 53);

        KeyValueStore[] stores = await Task.WhenAll(members.Select(member => KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Named($"new/{member.Key}"),
            ClusterId = "again",
            NodeId = member.Key,
            Members = members,
            Listen = (IPEndPoint)member.Value,
            RequestTimeout = TimeSpan.FromMinutes(1),
        })));
        try
        {
            Assert.Equal(revision + 1, (await stores[0].PutAsync("c", "")).Revision);
            Assert.Equal("2", (await stores[1].GetAsync("a"))?.ValueText);
            await Assert.ThrowsAsync<CompactedException>(async () => await stores[2].GetAsync("a", new ReadOptions { Revision = 4 }));
            await stores[2].Leases.RevokeAsync((await stores[2].GetAsync("b"))!.Lease);
            Assert.Null(await stores[0].GetAsync("b"));
        }
        finally
        {
            await Task.WhenAll(stores.Select(store => store.DisposeAsync().AsTask()));
        }
    }

    [Fact]
    public async Task A_server_starts_from_the_backup_of_an_application()
    {
        await (await WriteAsync()).DisposeAsync();
        await Tool.SucceedAsync("snapshot", "restore", Named("backup"), $"--data-dir={Named("server")}", "--bump-revision=0");

        await using TestServer server = await TestServer.StartAsync($"--data-dir={Named("server")}");
        using EtcdSession session = await EtcdSession.OpenAsync(server);
        RangeResponse older = await session.Keys.RangeAsync(new RangeRequest { Key = EtcdSession.Bytes("a"), Revision = 2 }, session.Call);
        Assert.Equal((4, "1"), (older.Header.Revision, older.Kvs.Single().Value.ToStringUtf8()));
        Assert.Single((await session.Leases.LeaseLeasesAsync(new LeaseLeasesRequest(), session.Call)).Leases);
    }

    [Fact]
    public async Task StoreRecovery_rejects_an_etcd_snapshot_and_names_the_command_that_restores_it()
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        string file = Path.Combine(sample.Root, "snapshot.db");
        await using FileStream snapshot = File.OpenRead(file);
        RaftKvException refused =
            Assert.Throws<RaftKvException>(() => StoreRecovery.Restore(new KeyValueStoreOptions { DataDirectory = Named("new") }, snapshot));
        Assert.Contains("raftkv snapshot restore FILE --embedded", refused.Message, StringComparison.Ordinal);

        await Tool.SucceedAsync("snapshot", "restore", file, "--embedded", $"--data-dir={Named("new")}", "--bump-revision=0");
        await using KeyValueStore store = await OpenAsync("new");
        Assert.Equal(28, (await store.PutAsync("next", "")).Revision);
    }

    [Fact]
    public async Task Forcing_a_new_cluster_on_an_application_directory_needs_a_cluster_ID_and_confirmation()
    {
        await (await WriteAsync()).DisposeAsync();
        await Tool.SucceedAsync("snapshot", "restore", Named("backup"), "--embedded", $"--data-dir={Named("one")}", "--node-id=1",
            "--members=1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:3");
        string[] command = ["force-new-cluster", $"--data-dir={Named("one")}"];
        Assert.Contains("give --cluster-id", await FailAsync(command), StringComparison.Ordinal);
        Assert.Contains("Add --yes", await FailAsync([.. command, "--cluster-id=alone"]), StringComparison.Ordinal);

        Assert.Equal("raftkv", (string?)(await JsonAsync([.. command, "--cluster-id=alone", "--yes"]))["old cluster"]);
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Named("one"),
            ClusterId = "alone",
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            RequestTimeout = TimeSpan.FromMinutes(1),
        });
        Assert.Equal(Bumped + StoreRecovery.RevisionBump + 1, (await store.PutAsync("c", "")).Revision);
    }

    [Fact]
    public async Task Forcing_a_new_cluster_works_only_on_a_stopped_server()
    {
        await using LivingMember first = new("a", _folder.Path);
        string[] command = ["force-new-cluster", $"--data-dir={first.DataDirectory}", "--yes"];
        await first.StartRaftKvAsync();
        using (EtcdSession session = await EtcdSession.OpenAsync(first.Server!))
            await session.Members.MemberAddAsync(new() { PeerURLs = { "http://127.0.0.1:1" }, IsLearner = true }, session.Call);
        Assert.Contains("in use by a running member", await FailAsync(command), StringComparison.Ordinal);
        foreach (int members in (int[])[2, 1])
        {
            await first.DisposeAsync();
            if (members == 1)
                await Tool.SucceedAsync(command);
            await first.StartRaftKvAsync();
            using EtcdSession session = await EtcdSession.OpenAsync(first.Server!);
            Assert.Equal(members, (await session.Members.MemberListAsync(new() { Linearizable = true }, session.Call)).Members.Count);
        }
    }

    [Theory]
    [InlineData("check --data-dir=@", "but @app does; specify that directory")]
    [InlineData("inspect --data-dir=@snapshot", "use raftkv snapshot status")]
    [InlineData("inspect --data-dir=@none", "holds no member.")]
    [InlineData("export --data-dir=@app --output=@out", "is an application's")]
    [InlineData("snapshot status @app", "is a directory")]
    [InlineData("snapshot restore @backup --data-dir=@new --members=1=a:1", "add --embedded")]
    [InlineData("snapshot restore @backup --data-dir=@new --embedded --name=a", "--name is for servers")]
    [InlineData("snapshot restore @backup --data-dir=@new --embedded --members=1=a:1,1=b:1", "Member 1 is listed twice")]
    [InlineData("snapshot restore @backup --data-dir=@new --embedded --members=a=a:1", "--members cannot be read")]
    [InlineData("snapshot restore @backup --data-dir=@new --embedded --members=1=a:1 --node-id=2", "has no member 2")]
    [InlineData("snapshot restore @backup --data-dir=@new --embedded --node-id=-1", "--node-id must be")]
    [InlineData("snapshot restore @backup --data-dir=@new --embedded --bump-revision=9223372036854775807", "--bump-revision must be")]
    [InlineData("snapshot restore @snapshot --data-dir=@app --embedded", "already")]
    public async Task Invalid_arguments_are_reported_and_create_no_directory(string command, string response)
    {
        await (await WriteAsync()).DisposeAsync();
        string Placed(string text) => text.Replace("@", _folder.Path + Path.DirectorySeparatorChar, StringComparison.Ordinal);
        Assert.Contains(Placed(response), await FailAsync([.. command.Split(' ').Select(Placed)]), StringComparison.Ordinal);
        Assert.False(Directory.Exists(Named("new")));
    }

    /// <summary>The tool asks for an older .NET than the one that is installed, as it will once that is a newer one.</summary>
    [Fact]
    public async Task The_tool_starts_on_a_later_dotnet()
    {
        JsonNode settings = JsonNode.Parse(await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.runtimeconfig.json")))!;
        foreach (JsonNode? framework in settings["runtimeOptions"]!["frameworks"]!.AsArray())
            framework!["version"] = "3.2.0";
        await File.WriteAllTextAsync(Named("older.json"), settings.ToJsonString());
        ProcessStartInfo start = new("dotnet");
        start.Environment.Remove("DOTNET_ROLL_FORWARD");

        (int exitCode, string output) = await Programs.RunAsync(
            start, ["exec", "--runtimeconfig", Named("older.json"), Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"), "--version"]);
        // The nearest later one may be older than ours on a machine that has several; that it was chosen is what counts.
        Assert.True(exitCode == 0 || output.Contains("System.Runtime", StringComparison.Ordinal), output);
    }

    public void Dispose() => _folder.Dispose();

    private string Named(string name) => Path.Combine(_folder.Path, name);

    private Task<KeyValueStore> OpenAsync(string name) =>
        KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = Named(name), RequestTimeout = TimeSpan.FromMinutes(1) });

    // An application at revision 4, with a backup of each form.
    private async Task WriteAfterCheckpointAsync()
    {
        await (await WriteAsync()).DisposeAsync();
        File.Copy(Named("app/store/store.db"), Named("checkpoint"));
        await using (KeyValueStore store = await OpenAsync("app"))
            await store.PutAsync("after", "the checkpoint");
        File.Copy(Named("checkpoint"), Named("app/store/store.db"), overwrite: true);
    }

    private async Task<KeyValueStore> WriteAsync()
    {
        KeyValueStore store = await OpenAsync("app");
        await store.PutAsync("a", "1");
        await store.PutAsync("a", "2");
        await store.PutAsync("b", "held by a lease", new PutOptions { Lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id });
        await using FileStream backup = File.Create(Named("backup"));
        await store.BackupAsync(backup);
        await using FileStream snapshot = File.Create(Named("snapshot"));
        await EtcdExport.WriteSnapshotAsync(store, snapshot, _folder.Path);
        return store;
    }

    private static async Task<JsonNode> JsonAsync(params string[] command) => JsonNode.Parse(await Tool.SucceedAsync([.. command, "-o", "json"]))!;

    private static async Task<string> FailAsync(params string[] command)
    {
        (int exitCode, string output) = await Tool.RunAsync(command);
        Assert.True(exitCode == 1, output);
        return output;
    }
}
