using System.Net;
using System.Text;
using RaftKv.Raft;
using RaftKv.Samples.SqliteLog;
using RaftKv.Storage.Local;
using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Each test causes an error of a start or a recovery, does what the error says, and ends with the data.</summary>
[Long]
public sealed class AdviceTests : IDisposable
{
    private StoppedMember _member = null!;

    private string DataFlag => $"--data-dir={_member.Data}";

    [Theory]
    [InlineData(DirectoryKind.Store, "data/wal", "Put the current files back")]
    [InlineData(DirectoryKind.Store, "data/identity", "Put the current files back")]
    [InlineData(DirectoryKind.RestoredStore, "data/store/store.db", "Put the current files back")]
    [InlineData(DirectoryKind.CheckpointedCounter, "data/store/checkpoint", "Put the current files back")]
    [InlineData(DirectoryKind.LogElsewhere, "log", "Mount that disk")]
    [InlineData(DirectoryKind.LogElsewhere, "data", "mount its disk")]
    [InlineData(DirectoryKind.LogElsewhere, "data/identity", "put that file back")]
    [InlineData(DirectoryKind.CustomLog, "data/log", "Mount that disk")]
    [InlineData(DirectoryKind.ServerWithWalDir, "log", "Mount that disk")]
    [InlineData(DirectoryKind.TakenOver, "data/member/raftkv/identity", "Put the current files back")]
    [InlineData(DirectoryKind.TakenOver, "data/member/raftkv/raftkv-member.json", "restore that file")]
    [InlineData(DirectoryKind.Etcd, "data/member/snap/db", "Restore the missing files")]
    public async Task A_missing_part_is_put_back(DirectoryKind kind, string part, string advice)
    {
        _member = await StoppedMember.CreateAsync(kind);
        Move(Named(part), Named("away"));
        await AdvisesAsync(advice, _member.StartAsync());
        Move(Named("away"), Named(part));
        await HasDataAsync(_member.StartAsync());
    }

    [Theory]
    [InlineData(DirectoryKind.Store, "data/wal")]
    [InlineData(DirectoryKind.Store, "data/identity")]
    [InlineData(DirectoryKind.LogElsewhere, "log")]
    [InlineData(DirectoryKind.Server, "data/member/raftkv/identity")]
    public async Task The_only_copy_is_salvaged_after_a_part_is_lost(DirectoryKind kind, string part)
    {
        _member = await StoppedMember.CreateAsync(kind);
        Move(Named(part), Named("away"));
        await AdvisesAsync("raftkv salvage", _member.StartAsync());
        await Tool.RunAsync("salvage", DataFlag, $"--output={_member.Output}");
        await HasDataAsync(RecoveryCommand.ReadSalvagedAsync(_member));
    }

    [Fact]
    public async Task A_backup_replaces_a_lost_data_directory_and_the_old_log_is_moved_away()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.LogElsewhere);
        Move(_member.Data, Named("lost"));
        await AdvisesAsync($"move the files out of {_member.Log}", _member.StartAsync());
        await Tool.SucceedAsync("snapshot", "restore", _member.Input("backup"), "--embedded", "--cluster-id=old", DataFlag);
        await AdvisesAsync($"move the files out of {_member.Log}", _member.StartAsync());
        Move(_member.Log, Named("old log"));
        await HasDataAsync(_member.StartAsync());
    }

    [Fact]
    public async Task Wrong_settings_are_corrected()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Store);
        IPEndPoint address = new(IPAddress.Loopback, TestServer.FreePort());
        Dictionary<NodeId, EndPoint> members = new() { [new NodeId(1)] = address, [new NodeId(2)] = new IPEndPoint(IPAddress.Loopback, 1) };
        await AdvisesAsync("Correct the cluster's name", _member.StartAsync("other"));
        await AdvisesAsync("Correct the node's ID", StartAsync(new() { DataDirectory = _member.Data, ClusterId = "old", NodeId = new NodeId(2) }));
        await AdvisesAsync("leave only", StartAsync(new() { DataDirectory = _member.Data, ClusterId = "old", Listen = address, Members = members }));
        await AdvisesAsync(
            "remove JoinsExisting", StartAsync(new() { DataDirectory = _member.Data, ClusterId = "old", Listen = address, JoinsExisting = true }));
        await AdvisesAsync("Specify an empty log directory", StartWithLogAsync(_member.Input("source/wal")));
        await HasDataAsync(StartWithLogAsync(_member.Log));
        Move(_member.Log, Named("moved"));
        await AdvisesAsync("specify the log's new path", StartWithLogAsync(_member.Log));
        await HasDataAsync(StartWithLogAsync(Named("moved")));
    }

    [Fact]
    public async Task A_separate_log_is_moved_into_a_custom_log_store_and_forced_by_the_application()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.LogElsewhere);
        KeyValueStoreOptions Custom(string cluster) =>
            new() { DataDirectory = _member.Data, ClusterId = cluster, OpenLog = static folder => new SqliteLogStore(folder) };
        await AdvisesAsync("Before you set OpenLog, move those files", StartAsync(Custom("old")));
        Move(_member.Log, Named("data/wal"));
        await HasDataAsync(StartWithLogAsync(null));
        await HasDataAsync(StartAsync(Custom("old")));
        await AdvisesAsync("Open it with the same OpenLog", StartWithLogAsync(null));
        await AdvisesAsync("must call StoreRecovery.ForceNewCluster", ForceAsync());
        StoreRecovery.ForceNewCluster(Custom("old"), "new");
        await HasDataAsync(StartAsync(Custom("new")));
    }

    [Fact]
    public async Task A_moved_directory_is_forced_with_its_log_directory()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.LogElsewhere);
        Move(_member.Data, Named("moved"));
        string[] command = ["force-new-cluster", $"--data-dir={Named("moved")}", "--cluster-id=new", "--yes"];
        await AdvisesAsync("Specify the log directory", RecoveryCommand.RunToolAsync(command));
        await Tool.SucceedAsync([.. command, $"--wal-dir={_member.Log}"]);
        await HasDataAsync(StartAsync(new() { DataDirectory = Named("moved"), ClusterId = "new", LogDirectory = _member.Log }));
    }

    [Theory]
    [InlineData("--key-value-group", true)]
    [InlineData("--custom-group", false)]
    public async Task The_operator_states_a_state_machine_that_the_files_do_not_show(string flag, bool isRaised)
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Store);
        await File.WriteAllTextAsync(Named("data/store/outbox"), "the state of a wrapper");
        await AdvisesAsync($"{flag} 0", ForceAsync());
        await ForceAsync(flag, "0");
        Outcome start = await _member.StartAsync("new");
        Assert.Equal((Outcome.AllData, isRaised), (start.Data, start.IsRaised));
    }

    [Fact]
    public async Task A_store_that_has_lost_its_file_is_forced_from_its_log_with_its_options()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Store);
        File.Delete(Named("data/store/store.db"));
        await AdvisesAsync("KeyValueStoreOptions", ForceAsync());
        StoreRecovery.ForceNewCluster(_member.StoreOptions(), "new");
        await HasDataAsync(RecoveryCommand.StartRaisedAsync(_member));
    }

    [Fact]
    public async Task The_only_copy_is_forced_and_salvaged_although_a_current_value_is_damaged()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Store);
        string value = Incompressible.Text(100_000);
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(_member.StoreOptions()))
            await store.PutAsync("large", value);
        byte[] bytes = await File.ReadAllBytesAsync(Named("data/store/store.db"));
        bytes[bytes.AsSpan().IndexOf(Encoding.ASCII.GetBytes(value[50_000..50_016]))] ^= 1;
        await File.WriteAllBytesAsync(Named("data/store/store.db"), bytes);
        await AdvisesAsync("raftkv salvage", RecoveryCommand.RunToolAsync(["check", DataFlag]));
        await AdvisesAsync("--accept-damage", ForceAsync());
        Assert.False((await ForceAsync("--accept-damage")).IsRefusal);
        await Tool.RunAsync("salvage", DataFlag, $"--output={_member.Output}");
        await HasDataAsync(RecoveryCommand.ReadSalvagedAsync(_member));
    }

    [Fact]
    public async Task A_restore_of_a_damaged_backup_is_repeated_with_another()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Empty);
        await File.WriteAllBytesAsync(Named("cut"), (await File.ReadAllBytesAsync(_member.Input("backup")))[..^1]);
        string[] command = ["snapshot", "restore", "--embedded", "--cluster-id=old", DataFlag];
        await AdvisesAsync("Use another backup", RecoveryCommand.RunToolAsync([.. command, Named("cut")]));
        await AdvisesAsync("Repeat it", _member.StartAsync());
        await Tool.SucceedAsync([.. command, _member.Input("backup")]);
        await HasDataAsync(_member.StartAsync());
    }

    [Fact]
    public async Task Data_moves_between_a_server_and_an_application_by_a_restore()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Server);
        await AdvisesAsync("snapshot restore FILE --embedded", StartWithLogAsync(null));
        await Tool.SucceedAsync("snapshot", "restore", _member.Input("snapshot"), "--embedded", $"--data-dir={Named("app")}");
        await HasDataAsync(StartAsync(new() { DataDirectory = Named("app") }));
        await AdvisesAsync("raftkv snapshot restore", _member.StartServerOnAsync(Named("app")));
        await Tool.SucceedAsync("snapshot", "restore", _member.Input("backup"), $"--data-dir={Named("server")}");
        await HasDataAsync(_member.StartServerOnAsync(Named("server")));
    }

    [Fact]
    public async Task The_data_of_a_local_store_is_copied_to_a_member()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.LocalStore);
        await AdvisesAsync("read it with LocalStore", StartWithLogAsync(null));
        using (LocalStore source = LocalStore.Open(_member.Data))
        await using (KeyValueStore target = await KeyValueStore.OpenAsync(new() { DataDirectory = _member.Output }))
        {
            foreach (LocalEntry entry in source.List("").ToArray())
                await target.PutAsync(entry.KeyText, entry.ValueText);
        }
        await HasDataAsync(StartAsync(new() { DataDirectory = _member.Output }));
    }

    [Fact]
    public async Task A_server_gets_its_whole_directory_and_its_first_flags()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Server);
        await AdvisesAsync("use that as --data-dir", _member.StartServerOnAsync(_member.Root));
        await AdvisesAsync("specify the whole data directory",
            RecoveryCommand.RunToolAsync("force-new-cluster", $"--data-dir={Named("data/member/raftkv")}", "--yes"));
        await ForceAsync();
        File.Delete(Named("data/member/raftkv/raftkv-member.json"));
        await AdvisesAsync("the --initial-* flags of its first start", _member.StartServerOnAsync(_member.Data, "--initial-cluster-token=other"));
        await HasDataAsync(RecoveryCommand.StartRaisedAsync(_member));
    }

    [Fact]
    public async Task The_files_of_etcd_are_discarded_only_beside_an_intact_store()
    {
        _member = await StoppedMember.CreateAsync(DirectoryKind.Etcd);
        await AdvisesAsync("start raftkv serve", RecoveryCommand.RunToolAsync("discard-etcd", DataFlag));
        await HasDataAsync(_member.StartAsync());
        File.Delete(Named("data/member/raftkv/store/store.db"));
        await AdvisesAsync($"move {Named("data/member/raftkv")} out of", RecoveryCommand.RunToolAsync("discard-etcd", DataFlag));
        Move(Named("data/member/raftkv"), Named("away"));
        await HasDataAsync(_member.StartAsync());
        await File.WriteAllTextAsync(Named("data/member/raftkv/etcd-origin.json"), "?");
        await AdvisesAsync("run raftkv discard-etcd --force", _member.StartAsync());
        await Tool.SucceedAsync("discard-etcd", DataFlag, "--force");
        await HasDataAsync(_member.StartAsync());
    }

    public void Dispose() => _member?.Dispose();

    private static async Task AdvisesAsync(string advice, Task<Outcome> attempt)
    {
        Outcome outcome = await attempt;
        Assert.True(outcome.IsRefusal && outcome.Text.Contains(advice, StringComparison.Ordinal), outcome.ToString());
    }

    private static async Task HasDataAsync(Task<Outcome> start) => Assert.True((await start).Data == Outcome.AllData, (await start).ToString());

    private static Task<Outcome> StartAsync(KeyValueStoreOptions options) => StoppedMember.StartStoreAsync(options);

    // A mount hides whatever is in its place.
    private static void Move(string from, string to)
    {
        if (Directory.Exists(to))
            Directory.Delete(to, recursive: true);
        File.Delete(to);
        Directory.Move(from, to);
    }

    private Task<Outcome> StartWithLogAsync(string? log) => StartAsync(new() { DataDirectory = _member.Data, ClusterId = "old", LogDirectory = log });

    private Task<Outcome> ForceAsync(params string[] flags) => RecoveryCommand.RunToolAsync([.. RecoveryCommand.ForceArguments(_member), .. flags]);

    private string Named(string part) => Path.GetFullPath(part, _member.Root);
}
