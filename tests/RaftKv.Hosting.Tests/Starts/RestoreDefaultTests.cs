using RaftKv.Cli;
using RaftKv.Client;

namespace RaftKv.Hosting.Tests.Starts;

/// <summary>Restores trust no plain file if they have a key, and repeat no revision.</summary>
public sealed class RestoreDefaultTests : IDisposable
{
    private const string Key = "0123456789abcdefghijklmnopqrstuvwxyzABCD";

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_restore_by_the_setting_with_a_key_refuses_plain_files_unless_they_are_allowed()
    {
        Requires.BackupEncryption();
        await SaveAsync(key: null);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => RestoreAsync([]));

        Assert.Matches("not encrypted.*Restore:AllowsPlainFiles", refusal.Message);
        Assert.Equal("plain", await RestoreAsync(new() { ["RaftKv:Restore:AllowsPlainFiles"] = "true" }));
    }

    [Fact]
    public async Task Plain_files_that_the_restored_state_does_not_need_do_not_matter()
    {
        Requires.BackupEncryption();
        await SaveAsync(key: null);
        await SaveAsync(Key);

        Assert.Equal("encrypted", await RestoreAsync([]));
    }

    [Theory]
    [InlineData("backups")]
    [InlineData("file")]
    public async Task The_tool_with_a_key_refuses_plain_files_unless_they_are_allowed(string source)
    {
        Requires.BackupEncryption();
        await SaveAsync(key: null);
        await File.WriteAllTextAsync(PathOf("key"), Key);
        string[] command =
            ["snapshot", "restore", PathOf(source), "--embedded", $"--data-dir={PathOf("new")}", $"--backup-encryption-key-file={PathOf("key")}"];

        (int exitCode, string output) = await RunToolAsync(command);

        Assert.True(exitCode != 0 && output.Contains("--allow-plain-files", StringComparison.Ordinal), output);
        Assert.Equal(0, (await RunToolAsync([.. command, "--allow-plain-files"])).ExitCode);
    }

    [Fact]
    public async Task A_restore_of_a_stream_with_a_key_refuses_a_plain_backup()
    {
        Requires.BackupEncryption();
        await SaveAsync(key: null);
        await using FileStream backup = File.OpenRead(PathOf("file"));

        RaftKvException refusal = Assert.Throws<RaftKvException>(
            () => StoreRecovery.Restore(new() { DataDirectory = PathOf("new"), BackupEncryptionKey = Key }, backup));

        Assert.Contains("not encrypted", refusal.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(PathOf("new")));
    }

    [Long]
    [Theory]
    [InlineData("", StoreRecovery.RevisionBump)]
    [InlineData("--bump-revision=0", 0)]
    [InlineData("--bump-revision=100 --mark-compacted", 100)]
    public async Task A_server_that_is_restored_from_a_file_raises_its_revision_unless_the_bump_is_0(string flags, long bump)
    {
        long saved = await SaveAsync(key: null);
        string[] member = ["--name=a", $"--initial-cluster=a=http://127.0.0.1:{TestServer.FreePort()}", $"--data-dir={PathOf("new")}"];

        (int exitCode, string output) = await RunToolAsync(
            ["snapshot", "restore", PathOf("file"), .. member, .. flags.Split(' ', StringSplitOptions.RemoveEmptyEntries)]);

        Assert.True(exitCode == 0, output);
        Assert.Equal(saved + bump + 1, await PutOnServerAsync($"--data-dir={PathOf("new")}"));
    }

    [Theory]
    [InlineData("backups")]
    [InlineData("file")]
    public async Task A_second_restore_of_a_backup_by_the_tool_repeats_no_revision_of_the_first(string source)
    {
        await SaveAsync(key: null);
        long lastRevision = await RestoreAndWriteAsync("first", writes: 20);
        File.SetLastWriteTimeUtc(PathOf("file"), TimeProvider.System.GetUtcNow().UtcDateTime);

        Assert.InRange(await RestoreAndWriteAsync("second", writes: 1), lastRevision + 1, 1L << 53);

        async Task<long> RestoreAndWriteAsync(string directory, int writes)
        {
            (int exitCode, string output) = await RunToolAsync(
                ["snapshot", "restore", PathOf(source), "--embedded", $"--data-dir={PathOf(directory)}"]);
            Assert.True(exitCode == 0, output);
            await using KeyValueStore store = await KeyValueStore.OpenAsync(
                new() { DataDirectory = PathOf(directory), LogSegmentBytes = 65536, RequestTimeout = Until.WaitLimit });
            for (int write = 1; write < writes; write++)
                await store.PutAsync("k", "v");
            return (await store.PutAsync("k", "v")).Revision;
        }
    }

    [Long]
    [Fact]
    public async Task The_flag_force_new_cluster_raises_the_revision_only_when_it_drops_another_voter()
    {
        (string Name, string Url)[] members =
            [("a", $"http://127.0.0.1:{TestServer.FreePort()}"), ("b", $"http://127.0.0.1:{TestServer.FreePort()}")];
        string[] FlagsOf((string Name, string Url) member) =>
        [
            $"--name={member.Name}", $"--data-dir={PathOf(member.Name)}", $"--listen-peer-urls={member.Url}",
            $"--initial-advertise-peer-urls={member.Url}", $"--initial-cluster={string.Join(',', members.Select(each => $"{each.Name}={each.Url}"))}",
        ];
        TestServer[] servers = await Task.WhenAll(members.Select(member => TestServer.StartAsync(FlagsOf(member))));
        long before = await PutAsync(servers[0]);
        await Task.WhenAll(servers.Select(static server => server.DisposeAsync().AsTask()));

        long forced = await PutOnServerAsync([.. FlagsOf(members[0]), "--force-new-cluster"]);

        Assert.Equal(before + StoreRecovery.RevisionBump + 1, forced);
        Assert.Equal(forced + 1, await PutOnServerAsync([.. FlagsOf(members[0]), "--force-new-cluster"]));
    }

    private static async Task<long> PutOnServerAsync(params string[] flags)
    {
        await using TestServer server = await TestServer.StartAsync(flags);
        return await PutAsync(server);
    }

    private static async Task<long> PutAsync(TestServer server)
    {
        await using RaftKvClient client = new(server.Url);
        return (await client.PutAsync("k", "v")).Revision;
    }

    private static async Task<(int ExitCode, string Output)> RunToolAsync(string[] arguments)
    {
        using StringWriter output = new();
        Surroundings around = new(output, output, new Dictionary<string, string>(), CancellationToken.None);
        return (await CommandLine.RunAsync("raftkv", arguments, around), output.ToString());
    }

    private string PathOf(string name) => Path.Combine(_folder.Path, name);

    private async Task<long> SaveAsync(string? key)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            DataDirectory = PathOf("old"), LogSegmentBytes = 65536, RequestTimeout = Until.WaitLimit, BackupEncryptionKey = key,
            Backup = new() { Folder = PathOf("backups"), Interval = TimeSpan.FromMilliseconds(50) },
        });
        long revision = (await store.PutAsync("state", key is null ? "plain" : "encrypted")).Revision;
        int fullBackups = key is null ? 1 : 2;
        await Until.True(
            () => store.BackupStatus!.Revision >= revision && Directory.GetFiles(PathOf("backups"), "*.full").Length >= fullBackups, "it is saved");
        await using FileStream file = File.Create(PathOf("file"));
        await store.BackupAsync(file);
        return revision;
    }

    private async Task<string?> RestoreAsync(Dictionary<string, string?> settings)
    {
        (settings["RaftKv:DataDirectory"], settings["RaftKv:Restore:Folder"], settings["RaftKv:BackupEncryptionKey"]) = ("new", "backups", Key);
        await using TestHost host = TestHost.Build(_folder, settings, static builder => builder.AddRaftKv());
        await host.Store.StartAsync();
        return (await host.Store.GetAsync("state"))?.ValueText;
    }
}
