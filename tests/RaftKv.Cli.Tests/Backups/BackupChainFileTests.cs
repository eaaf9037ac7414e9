using System.Security.Cryptography;
using System.Text.Json.Nodes;

namespace RaftKv.Cli.Tests.Backups;

/// <summary>The tool's commands, when they are given one file of a backup chain.</summary>
public sealed class BackupChainFileTests : IDisposable
{
    private const string Key = "the key of the backups in these tests";
    private const int Keys = 24;

    private readonly TemporaryFolder _folder = new();

    public BackupChainFileTests() => File.WriteAllText(PathOf("key"), Key);

    [Theory]
    [InlineData(null)]
    [InlineData(Key)]
    public async Task A_full_backup_is_checked_inspected_and_salvaged(string? key)
    {
        Requires.BackupEncryption();
        string full = await BackUpAsync(key);
        string named = $"--data-dir={full}";

        Assert.True((bool)(await JsonAsync(0, "check", named))["sound"]!);
        Assert.Equal(Keys, (long)(await JsonAsync(0, "inspect", named))["keys"]!);
        Assert.Equal(Keys, (long)(await JsonAsync(0, "salvage", named, $"--output={PathOf("all")}"))["keys"]!);

        byte[] bytes = await File.ReadAllBytesAsync(full);
        bytes[^50_000] ^= 1;
        await File.WriteAllBytesAsync(full, bytes);
        Assert.Contains($"{full} cannot be read", await RunAsync(1, "check", named), StringComparison.Ordinal);
        JsonNode salvaged = await JsonAsync(1, "salvage", named, $"--output={PathOf("part")}");
        Assert.InRange((long)salvaged["keys"]!, 1, Keys - 1);
        Assert.StartsWith($"The rest of {full} was not read", (string?)salvaged["losses"]![0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(Key)]
    public async Task A_file_that_a_command_cannot_use_is_refused_with_advice(string? key)
    {
        Requires.BackupEncryption();
        string full = await BackUpAsync(key);
        (string changes, string renamed) = (Directory.GetFiles(PathOf("backups"), "*.changes")[0], PathOf("newest.full"));
        File.Copy(full, renamed);

        Assert.Contains($"snapshot status {PathOf("backups")}", await RunAsync(1, "check", $"--data-dir={changes}"), StringComparison.Ordinal);
        foreach (string file in (string[])[full, changes])
            Assert.Contains($"specify its folder, {PathOf("backups")}", await RunAsync(1, "snapshot", "status", file), StringComparison.Ordinal);
        await RunAsync(0, "snapshot", "status", PathOf("backups"));
        Assert.Contains("under its original name", await RunAsync(1, "check", $"--data-dir={renamed}"), StringComparison.Ordinal);
        Assert.Contains("under its original name", await RunAsync(1, "snapshot", "status", renamed), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_damaged_single_backup_is_restored_after_the_salvage_that_the_error_recommends()
    {
        Requires.BackupEncryption();
        await BackUpAsync(key: null);
        using MemoryStream backup = new();
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new() { DataDirectory = PathOf("app"), RequestTimeout = Until.WaitLimit }))
            await store.BackupAsync(backup);
        byte[] bytes = backup.ToArray();
        bytes[^50_000] ^= 1;
        await File.WriteAllBytesAsync(PathOf("damaged"), bytes);
        string[] restore = ["snapshot", "restore", "--embedded", "--allow-plain-files", $"--data-dir={PathOf("new")}"];

        Assert.Contains("run raftkv salvage", await RunAsync(1, [.. restore, PathOf("damaged")]), StringComparison.Ordinal);

        long keys = (long)(await JsonAsync(1, "salvage", $"--data-dir={PathOf("damaged")}", $"--output={PathOf("part")}"))["keys"]!;
        await RunAsync(0, [.. restore, Path.Combine(PathOf("part"), "store.db")]);
        await using KeyValueStore restored = await KeyValueStore.OpenAsync(new() { DataDirectory = PathOf("new"), RequestTimeout = Until.WaitLimit });
        Assert.InRange(keys, Keys / 2, Keys);
        Assert.Equal(keys, await restored.CountAsync(KeyRange.All));
    }

    public void Dispose() => _folder.Dispose();

    // Returns a full backup of several frames, which is followed by a change file.
    private async Task<string> BackUpAsync(string? key)
    {
        KeyValueStoreOptions options = new() { DataDirectory = PathOf("app"), RequestTimeout = TimeSpan.FromMinutes(1) };
        await using (KeyValueStore filled = await KeyValueStore.OpenAsync(options))
        {
            for (int at = 0; at < Keys; at++)
                await filled.PutAsync($"key{at:00}", Convert.ToBase64String(RandomNumberGenerator.GetBytes(30_000)));
        }
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = options.DataDirectory,
            RequestTimeout = options.RequestTimeout,
            Backup = new BackupOptions { Folder = PathOf("backups"), Interval = TimeSpan.FromMilliseconds(100) },
            BackupEncryptionKey = key,
        });
        string[] Find(string pattern) => Directory.Exists(PathOf("backups")) ? Directory.GetFiles(PathOf("backups"), pattern) : [];
        await Until.True(() => Find("*.full").Length > 0, "a full backup exists");
        await store.PutAsync("later", "");
        await Until.True(() => Find("*.changes").Length > 0, "a change file exists");
        return Find("*.full").Single();
    }

    private async Task<JsonNode> JsonAsync(int expected, params string[] command) =>
        JsonNode.Parse(await RunAsync(expected, [.. command, "-o", "json"]))!;

    private async Task<string> RunAsync(int expected, params string[] command)
    {
        (int exitCode, string output) = await Tool.RunAsync([.. command, $"--backup-encryption-key-file={PathOf("key")}"]);
        Assert.True(exitCode == expected, output);
        return output;
    }

    private string PathOf(string name) => Path.Combine(_folder.Path, name);
}
