using Etcdserverpb;
using RaftKv.Cli.Tests.Recovery;
using RaftKv.Etcd.Tests.Lives;
using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Serve;

/// <summary>Runbooks take the folder <c>member</c> for a member's whole state. What a start serves is what they left there.</summary>
public sealed class MemberFolderTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly string _peer = $"http://127.0.0.1:{TestServer.FreePort()}";

    public enum Past
    {
        Bootstrapped,
        TakenOver,
        BootstrappedInFirstLayout,
        TakenOverInFirstLayout,
    }

    public static TheoryData<Past> Pasts =>
    [
        Past.Bootstrapped,
        Past.BootstrappedInFirstLayout,
        new TheoryDataRow<Past>(Past.TakenOver) { Traits = { ["Category"] = ["External"] } },
        new TheoryDataRow<Past>(Past.TakenOverInFirstLayout) { Traits = { ["Category"] = ["External"] } },
    ];

    private string Data => Named("data");

    private string Member => Path.Combine(Data, "member");

    private string[] Flags =>
    [
        $"--data-dir={Data}", $"--listen-peer-urls={_peer}", $"--initial-advertise-peer-urls={_peer}", $"--initial-cluster=default={_peer}",
        // A sole etcd waits for an election before it serves.
        "--heartbeat-interval=20", "--election-timeout=200",
    ];

    [Long, Slow]
    [Theory]
    [MemberData(nameof(Pasts))]
    public async Task A_restored_member_folder_is_served(Past past)
    {
        await BeginAsync(past);
        await BackUpAndGoOnAsync();
        await RestoreInPlaceAsync();

        Assert.Equal("backup first", await ServeAsync());
        Assert.Equal("backup first later", await ServeAsync("later"));
        Assert.Equal("backup first later", await ServeAsync());
    }

    [Long]
    [Theory]
    [InlineData(Past.Bootstrapped)]
    [InlineData(Past.TakenOver, Traits = ["Category", "External"])]
    public async Task A_member_folder_restored_beside_an_old_layout_store_sets_that_store_aside(Past past)
    {
        await BeginAsync(past);
        await BackUpAndGoOnAsync();
        UseFirstLayout();
        await RestoreInPlaceAsync();

        Assert.Equal("backup first", await ServeAsync());
        Assert.Equal("backup first mistake", await ServeSetAsideAsync());
    }

    [Long]
    [Fact]
    public async Task An_erasure_reports_the_files_for_a_rollback_and_is_complete_once_the_operator_has_deleted_them()
    {
        await BeginAsync(Past.Bootstrapped);
        await BackUpAndGoOnAsync();
        UseFirstLayout();
        await RestoreInPlaceAsync();
        await using TestServer server = await TestServer.StartAsync(Flags);
        string endpoints = $"--endpoints={server.Url}";
        Assert.Contains("Add --yes to continue", (await Tool.RunAsync("erase", endpoints)).Output, StringComparison.Ordinal);

        (int exitCode, string output) = await Tool.RunAsync("erase", "--yes", endpoints);

        Assert.Equal(1, exitCode);
        Assert.Contains($"the files of etcd in {Member} (remove them with raftkv discard-etcd)", output, StringComparison.Ordinal);
        Assert.Contains($"the superseded stores in {Path.Combine(Data, "superseded")}", output, StringComparison.Ordinal);
        Assert.NotEmpty(Directory.GetFiles(Path.Combine(Data, "superseded"), "store.db", SearchOption.AllDirectories));
        await Tool.SucceedAsync("discard-etcd", $"--data-dir={Data}");
        Directory.Delete(Path.Combine(Data, "superseded"), recursive: true);
        Assert.Contains("is complete.", await Tool.SucceedAsync("erase", "--yes", endpoints), StringComparison.Ordinal);
        Assert.Equal("backup first", await WriteAndListAsync(server, null));
    }

    [Long]
    [Fact]
    public async Task Startup_fails_if_an_old_layout_store_may_derive_from_the_backup_beside_it()
    {
        await BeginAsync(Past.Bootstrapped);
        await BackUpAndGoOnAsync();
        await RestoreInPlaceAsync();
        await BackUpAndGoOnAsync();
        UseFirstLayout();
        await RestoreInPlaceAsync();

        Assert.Contains($"To serve the backup, move {Path.Combine(Data, "raftkv")} out of", await RefuseAsync(), StringComparison.Ordinal);
        Directory.Move(Path.Combine(Data, "raftkv"), Named("away"));
        Assert.Equal("backup first", await ServeAsync());
    }

    [Fact, External]
    public async Task Restored_files_copied_into_the_member_folder_set_the_existing_store_aside()
    {
        await BeginAsync(Past.TakenOver);
        await BackUpAndGoOnAsync();
        await RestoreAsync();
        Copy(Named("new/member"), Member);

        Assert.Equal("backup first", await ServeAsync());
        Assert.Equal("backup first mistake", await ServeSetAsideAsync());
    }

    [Theory, Slow]
    [MemberData(nameof(Pasts))]
    public async Task A_copy_of_the_member_folder_contains_the_entire_state_of_the_member(Past past)
    {
        await BeginAsync(past);
        await ServeAsync("copied");
        Copy(Member, Named("copy"));
        await ServeAsync("mistake");
        Directory.Delete(Data, recursive: true);
        Copy(Named("copy"), Member);

        Assert.Equal("copied first", await ServeAsync());
        Directory.Delete(Member, recursive: true);
        Assert.Empty(Directory.GetFileSystemEntries(Data));
        Assert.Equal("", await ServeAsync());
    }

    [Long]
    [Fact]
    public async Task A_removed_member_can_rejoin_after_its_member_folder_is_deleted()
    {
        await using LivingMember first = new("a", _folder.Path);
        await using LivingMember second = new("b", _folder.Path) { Others = [$"a={first.PeerUrl}"] };
        await first.StartRaftKvAsync();
        using EtcdSession session = await EtcdSession.OpenAsync(first.Server!);
        for (int time = 0; time < 2; time++)
        {
            // A member's number is made of its addresses and the second.
            MemberAddRequest add = new() { PeerURLs = { second.PeerUrl, $"http://127.0.0.2:{TestServer.FreePort()}" }, IsLearner = true };
            ulong id = (await session.Members.MemberAddAsync(add, session.Call)).Member.ID;
            await second.StartRaftKvAsync();
            await session.Members.MemberRemoveAsync(new MemberRemoveRequest { ID = id }, session.Call);
            await second.Server!.ReportsAsync("permanently removed");
            await second.DisposeAsync();
            Directory.Delete(Path.Combine(second.DataDirectory, "member"), recursive: true);
        }
    }

    [Theory, External, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Writes_that_etcd_made_after_a_trial_run_of_raftkv_are_served(bool isFirstLayout)
    {
        await RunEtcdAsync("first");
        Assert.Equal("first", await ServeAsync());
        if (isFirstLayout)
            UseFirstLayout();
        await RunEtcdAsync("second");
        Assert.Contains("have changed since", (await Tool.RunAsync("discard-etcd", $"--data-dir={Data}")).Output, StringComparison.Ordinal);
        Assert.Contains(
            "have changed since", (await Tool.RunAsync("export", $"--data-dir={Data}", $"--output={Named("out")}")).Output, StringComparison.Ordinal);

        Assert.Equal("first second", await ServeAsync());
        Assert.Equal("first", await ServeSetAsideAsync());
    }

    [Fact, External]
    public async Task Later_etcd_writes_are_served_even_if_etcd_also_compacted_and_changed_roles()
    {
        await RunEtcdAsync("first");
        await ServeAsync();
        await using (TestServer etcd = await TestServer.StartEtcdAsync(Programs.Require("etcd"), Flags))
        {
            using EtcdSession session = await EtcdSession.OpenAsync(etcd);
            await WriteAndListAsync(etcd, "second");
            await session.Users.RoleAddAsync(new AuthRoleAddRequest { Name = "reader" }, session.Call);
            await session.Keys.CompactAsync(new CompactionRequest { Revision = 3 }, session.Call);
        }
        Assert.Equal("first second", await ServeAsync());
    }

    [Theory, External, Slow]
    [InlineData(false, "etcd")]
    [InlineData(false, "raftkv")]
    [InlineData(true, "etcd")]
    [InlineData(true, "raftkv")]
    public async Task Startup_fails_after_etcd_and_raftkv_both_wrote_until_the_operator_picks_one(bool isFirstLayout, string chosen)
    {
        await RunEtcdAsync("first");
        await ServeAsync("raftkv");
        if (isFirstLayout)
            UseFirstLayout();
        await RunEtcdAsync("etcd");
        string[] before = Listing();

        string store = Path.Combine(isFirstLayout ? Data : Member, "raftkv");
        string refusal = await RefuseAsync();
        Assert.Contains("both etcd and raftkv have written", refusal, StringComparison.Ordinal);
        Assert.Contains($"move {store} out of", refusal, StringComparison.Ordinal);
        Assert.Equal(before, Listing());
        if (chosen == "etcd")
            Directory.Move(store, Named("away"));
        else
            await Tool.SucceedAsync("discard-etcd", "--force", $"--data-dir={Data}");
        Assert.Equal(chosen == "etcd" ? "etcd first" : "first raftkv", await ServeAsync());
    }

    [Fact, External, Slow]
    public async Task A_role_change_that_is_only_in_the_log_of_a_killed_raftkv_counts_as_a_write()
    {
        await RunEtcdAsync("first");
        await using (TestServer killed = await TestServer.StartProcessAsync(Flags))
        {
            using EtcdSession session = await EtcdSession.OpenAsync(killed);
            await session.Users.RoleAddAsync(new AuthRoleAddRequest { Name = "reader" }, session.Call);
        }
        await RunEtcdAsync("etcd");
        Assert.Contains("both etcd and raftkv have written", await RefuseAsync(), StringComparison.Ordinal);
    }

    [Theory, External, Slow]
    [MemberData(nameof(Pasts))]
    public async Task Starting_etcd_by_mistake_without_writing_loses_no_data(Past past)
    {
        await BeginAsync(past);
        await ServeAsync("raftkv");
        await RunEtcdAsync(null);

        Assert.Equal("first raftkv", await ServeAsync());
        Assert.Equal("first raftkv", await ServeAsync());
    }

    [Theory, External]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Defragmenting_the_etcd_files_after_a_takeover_loses_no_data(bool isRestored)
    {
        Programs.Require("etcdutl");
        await BeginAsync(Past.TakenOver);
        await BackUpAndGoOnAsync();
        if (isRestored)
            await RestoreInPlaceAsync();
        string served = await ServeAsync("later");
        Assert.Equal(0, (await Programs.RunAsync("etcdutl", "", "defrag", $"--data-dir={Data}")).ExitCode);

        Assert.Equal(served, await ServeAsync());
    }

    [Long, Slow]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_startup_that_is_killed_after_any_step_is_completed_by_the_next_startup(bool isRestored)
    {
        await BeginAsync(Past.Bootstrapped);
        await BackUpAndGoOnAsync();
        UseFirstLayout();
        if (isRestored)
            await RestoreInPlaceAsync();
        // With its port taken, a start ends by itself once it has come through.
        using System.Net.Sockets.TcpListener taken = new(System.Net.IPAddress.Loopback, 0);
        taken.Start();
        List<FolderImage> images =
            await WriteStepper.RecordAsync(Data, ["serve", .. Flags, $"--listen-peer-urls=http://{taken.LocalEndpoint}"], exitCode: 1);
        foreach ((int step, FolderImage killed) in images.Index())
        {
            killed.PutBack();

            Assert.Equal((step, isRestored ? "backup first" : "backup first mistake"), (step, await ServeAsync()));
            if (isRestored)
                Assert.Single(Directory.GetFiles(Path.Combine(Data, "superseded"), "store.db", SearchOption.AllDirectories));
        }
        Assert.InRange(images.Count, 5, int.MaxValue);
    }

    [Theory]
    [InlineData("default=http://127.0.0.1:1")]
    [InlineData("a=http://127.0.0.1:1,b=http://127.0.0.1:2", Traits = ["Category", "Long"])]
    public async Task An_application_rejects_a_directory_that_was_restored_for_servers(string cluster)
    {
        await BeginAsync(Past.Bootstrapped);
        await BackUpAndGoOnAsync();
        await Tool.SucceedAsync("snapshot", "restore", Named("backup.db"), $"--data-dir={Named("new")}", $"--initial-cluster={cluster}");
        string[] before = Listing();

        foreach (string directory in (string[])[Named("new"), Data])
        {
            RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(
                () => KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = directory }));
            Assert.Equal(RaftKvError.WrongDirectory, refused.Error);
            Assert.Contains("raftkv snapshot restore FILE --embedded", refused.Message, StringComparison.Ordinal);
        }
        Assert.Equal(before, Listing());
    }

    [Fact]
    public async Task A_server_does_not_bootstrap_in_a_directory_that_holds_application_or_nested_server_data()
    {
        await (await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = Data })).DisposeAsync();
        Assert.Contains("is an application's data directory", await RefuseAsync(), StringComparison.Ordinal);

        Directory.Delete(Data, recursive: true);
        await (await TestServer.StartAsync($"--data-dir={Path.Combine(Data, "default")}")).DisposeAsync();
        Assert.Contains("use that as --data-dir", await RefuseAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_old_layout_store_that_cannot_be_moved_is_served_in_place()
    {
        Requires.SymbolicLinks();
        await BeginAsync(Past.BootstrappedInFirstLayout);
        Directory.Move(Path.Combine(Data, "raftkv"), Named("volume"));
        Directory.CreateSymbolicLink(Path.Combine(Data, "raftkv"), "../volume");

        Assert.Equal("first second", await ServeAsync("second"));
        Assert.Equal("first second", await ServeAsync());
    }

    public void Dispose() => _folder.Dispose();

    private string Named(string name) => Path.Combine(_folder.Path, name);

    private string[] Listing() => [.. Directory.GetFileSystemEntries(_folder.Path, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)];

    // A member with the key "first".
    private async Task BeginAsync(Past past)
    {
        if (past is Past.TakenOver or Past.TakenOverInFirstLayout)
            await RunEtcdAsync("first");
        await ServeAsync(past is Past.Bootstrapped or Past.BootstrappedInFirstLayout ? "first" : null);
        if (past is Past.BootstrappedInFirstLayout or Past.TakenOverInFirstLayout)
            UseFirstLayout();
    }

    // Directories that a release wrote so are opened by tests/RaftKv.Released.Tests; they are too old for a restore or an etcd to follow at once.
    private void UseFirstLayout()
    {
        string store = Path.Combine(Data, "raftkv");
        Directory.Move(Path.Combine(Member, "raftkv"), store);
        File.Move(Path.Combine(store, "raftkv-member.json"), Path.Combine(Data, "raftkv-member.json"));
        File.Delete(Path.Combine(store, "etcd-origin.json"));
        if (Directory.GetFileSystemEntries(Member).Length == 0)
            Directory.Delete(Member);
    }

    private async Task BackUpAndGoOnAsync()
    {
        await using TestServer server = await TestServer.StartAsync(Flags);
        await WriteAndListAsync(server, "backup");
        await Tool.SucceedAsync("snapshot", "save", Named("backup.db"), $"--endpoints={server.Url}");
        await WriteAndListAsync(server, "mistake");
    }

    private Task<string> RestoreAsync() =>
        Tool.SucceedAsync(
            "snapshot", "restore", Named("backup.db"), $"--data-dir={Named("new")}", $"--initial-cluster=default={_peer}", "--bump-revision=0");

    private async Task RestoreInPlaceAsync()
    {
        await RestoreAsync();
        if (Directory.Exists(Member))
            Directory.Delete(Member, recursive: true);
        Directory.Move(Named("new/member"), Member);
    }

    private async Task RunEtcdAsync(string? key)
    {
        await using TestServer etcd = await TestServer.StartEtcdAsync(Programs.Require("etcd"), Flags);
        await WriteAndListAsync(etcd, key);
    }

    private async Task<string> ServeAsync(string? key = null)
    {
        await using TestServer server = await TestServer.StartAsync(Flags);
        return await WriteAndListAsync(server, key);
    }

    private async Task<string> ServeSetAsideAsync()
    {
        await using TestServer server =
            await TestServer.StartAsync([.. Flags, $"--data-dir={Assert.Single(Directory.GetDirectories(Path.Combine(Data, "superseded")))}"]);
        return await WriteAndListAsync(server, null);
    }

    private async Task<string> RefuseAsync()
    {
        (int exitCode, string output) = await TestServer.RunAsync(new Dictionary<string, string>(), Flags);
        Assert.Equal(1, exitCode);
        // The log is JSON, which doubles the backslashes of a Windows path.
        return output.Replace(@"\\", @"\", StringComparison.Ordinal);
    }

    private static async Task<string> WriteAndListAsync(TestServer server, string? key)
    {
        using EtcdSession session = await EtcdSession.OpenAsync(server);
        if (key is not null)
            await session.Keys.PutAsync(new PutRequest { Key = EtcdSession.Bytes(key) }, session.Call);
        RangeRequest all = new() { Key = EtcdSession.Bytes("a"), RangeEnd = EtcdSession.Bytes("z") };
        return string.Join(' ', (await session.Keys.RangeAsync(all, session.Call)).Kvs.Select(pair => pair.Key.ToStringUtf8()));
    }

    // As cp -r does: the files get new times.
    private static void Copy(string from, string to)
    {
        foreach (string file in Directory.GetFiles(from, "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy, overwrite: true);
            File.SetLastWriteTimeUtc(copy, DateTime.UtcNow);
        }
    }
}
