namespace RaftKv.Cli.Tests.Backups;

/// <summary>The server and the tool with a backup encryption key.</summary>
public sealed class BackupEncryptionTests : IDisposable
{
    private const string Key = "the key of the backups in these tests";

    private readonly TemporaryFolder _folder = new();
    private readonly string _withKey;

    public BackupEncryptionTests()
    {
        File.WriteAllText(PathOf("key"), Key + "\n");
        _withKey = $"--backup-encryption-key-file={PathOf("key")}";
    }

    [Fact]
    [Long]
    public async Task The_tool_reads_encrypted_server_backups_and_snapshots_only_with_the_key()
    {
        (Seat seat, string backups, string snapshot) = (new(_folder.Path, "lost"), PathOf("backups"), PathOf("a.db"));
        await using (await ServerRun.Here([.. seat.Flags(), $"--backup-folder={backups}", "--backup-interval=100ms", _withKey]).ServesAsync())
        {
            await seat.PutAsync("key");
            await Tool.SucceedAsync("snapshot", "save", snapshot, $"--endpoints={seat.ClientUrl}", _withKey);
            RestoreOptions saved = new() { Folder = backups, EncryptionKey = Key };
            await Until.True(() => BackupReport.Examine(saved).Ranges is [.., { LastRevision: 2 }], "the key is saved");
        }

        foreach (string source in (string[])[backups, snapshot])
        {
            string[] restore = ["snapshot", "restore", source, $"--data-dir={source}.restored"];
            await RefuseAsync("no backup encryption key is set", "snapshot", "status", source);
            await RefuseAsync("no backup encryption key is set", restore);
            Assert.False(Directory.Exists($"{source}.restored"));
            await Tool.SucceedAsync("snapshot", "status", source, _withKey);
            await Tool.SucceedAsync([.. restore, _withKey]);
        }
        Seat fresh = new(_folder.Path, "fresh");
        await using ServerRun run = await ServerRun.Here([.. fresh.Flags(), $"--restore-folder={backups}", _withKey]).ServesAsync();
        Assert.Equal("1", (string?)(await fresh.SucceedAsync("kv/range", $$"""{"key":"{{Seat.Base64("key")}}"}"""))["count"]);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true, Traits = ["Category", "Long"])]
    public async Task A_downloaded_backup_is_encrypted_once_whether_the_member_or_tool_has_the_key(bool hasMemberKey, bool hasToolKey)
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { BackupEncryptionKey = hasMemberKey ? Key : null }.StartAsync(1);
        await cluster.Stores[0].PutAsync("key", "value", null, TestContext.Current.CancellationToken);
        string file = PathOf("a.backup");

        await cluster.SucceedAsync(["snapshot", "save", file, .. hasToolKey ? (string[])[_withKey] : []]);

        await cluster.FailAsync($"{file} is encrypted with key", "check", $"--data-dir={file}");
        cluster.Variables["RAFTKV_BACKUP_ENCRYPTION_KEY"] = Key;
        await cluster.SucceedAsync("check", $"--data-dir={file}");
        Assert.Contains("revision: 2", await cluster.SucceedAsync("snapshot", "status", file), StringComparison.Ordinal);
        File.WriteAllBytes(file, File.ReadAllBytes(file)[..^100]);
        await cluster.FailAsync("cannot be decrypted: it is cut off", "snapshot", "restore", file, "--embedded", $"--data-dir={PathOf("new")}");
        Assert.False(Directory.Exists(PathOf("new")));
    }

    [Theory]
    [InlineData("snapshot status a.db")]
    [InlineData("serve")]
    public async Task A_key_that_is_given_in_place_of_its_file_is_not_printed(string command)
    {
        string output = await RefuseAsync("not the path of an existing file", [.. command.Split(' '), $"--backup-encryption-key-file={Key}"]);

        Assert.DoesNotContain(Key, output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("RAFTKV_BACKUP_ENCRYPTION_KEY", false)]
    [InlineData("ETCD_BACKUP_ENCRYPTION_KEY", false)]
    [InlineData("RaftKv__BackupEncryptionKey", false)]
    [InlineData("RAFTKV_PREVIOUS_BACKUP_ENCRYPTION_KEY_FILE", false)]
    [InlineData("ETCD_PREVIOUS_BACKUP_ENCRYPTION_KEY", true)]
    [InlineData("ETCD_BACKUP_ENCRYPTION_KEY_FILE", true)]
    public async Task The_server_refuses_a_key_in_a_variable_that_it_does_not_read(string variable, bool hasFile)
    {
        File.WriteAllText(PathOf("etcd.yml"), $"data-dir: '{PathOf("data")}'");

        (int exitCode, string output) = await TestServer.RunAsync(
            new Dictionary<string, string> { [variable] = Key }, hasFile ? $"--config-file={PathOf("etcd.yml")}" : $"--data-dir={PathOf("data")}");

        Assert.NotEqual(0, exitCode);
        Assert.Contains($"{variable} would be ignored, because the server reads backup", output, StringComparison.Ordinal);
        Assert.DoesNotContain(Key, output, StringComparison.Ordinal);
    }

    [Fact]
    [Long]
    public async Task A_restore_warns_of_a_damaged_full_backup_that_it_skips()
    {
        (Seat seat, Seat fresh, string backups) = (new(_folder.Path, "lost"), new(_folder.Path, "fresh"), PathOf("backups"));
        // The second run has the key, so it takes another full backup.
        foreach ((string[] key, int revision) in ((string[], int)[])[([], 2), ([_withKey], 3)])
        {
            string[] flags = [.. seat.Flags(), $"--backup-folder={backups}", "--backup-interval=100ms", .. key];
            await using ServerRun run = await ServerRun.Here(flags).ServesAsync();
            await Until.True(() => Directory.Exists(backups) && Directory.GetFiles(backups, "*.full").Length == revision - 1, "a full backup exists");
            await seat.PutAsync("key");
            RestoreOptions saved = new() { Folder = backups, EncryptionKey = Key };
            await Until.True(() => BackupReport.Examine(saved).Ranges.Any(range => range.LastRevision == revision), "the key is saved");
        }
        string newest = Directory.GetFiles(backups, "*.full").MaxBy(File.GetLastWriteTimeUtc)!;
        File.WriteAllBytes(newest, File.ReadAllBytes(newest)[..^100]);
        string warning = $"The restore skipped {Path.GetFileName(newest)} as unusable";

        (int exitCode, string output) = await Tool.RunAsync(
            "snapshot", "restore", backups, $"--data-dir={PathOf("new")}", _withKey, "--allow-plain-files");
        await using ServerRun restored =
            await ServerRun.Here([.. fresh.Flags(), $"--restore-folder={backups}", _withKey, "--restore-allow-plain-files"]).ServesAsync();

        Assert.Equal(0, exitCode);
        Assert.Contains(warning, output, StringComparison.Ordinal);
        await Until.True(() => restored.Log.Contains(warning, StringComparison.Ordinal), "the log has the warning");
    }

    [Long]
    [Fact]
    public async Task A_key_that_is_given_as_the_history_is_not_printed()
    {
        Seat seat = new(_folder.Path, "lost");
        await using (await ServerRun.Here([.. seat.Flags(), $"--backup-folder={PathOf("backups")}"]).ServesAsync())
            await Until.True(() => Directory.Exists(PathOf("backups")) && Directory.GetFiles(PathOf("backups"), "*.full").Length > 0, "it has saved");

        await RefuseAsync("no cluster (not shown", "snapshot", "restore", PathOf("backups"), $"--data-dir={PathOf("new")}", $"--history={Key}");
    }

    public void Dispose() => _folder.Dispose();

    private static async Task<string> RefuseAsync(string message, params string[] arguments)
    {
        (int exitCode, string output) = await Tool.RunAsync(arguments);
        Assert.Contains(message, output, StringComparison.Ordinal);
        Assert.NotEqual(0, exitCode);
        return output;
    }

    private string PathOf(string name) => Path.Combine(_folder.Path, name);
}
