using RaftKv.Node;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>Source: <see cref="MemberOptionsBase.LogDirectory"/>.</summary>
public sealed class LogDirectoryTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task The_log_is_stored_only_in_the_log_directory()
    {
        await WriteAsync("data", "log");

        Assert.NotEmpty(Segments("log"));
        Assert.Empty(Segments("data"));
        await HasKeyAsync("data", "log");
        Assert.Equal(At("log"), ClusterRecovery.FindLogDirectory(At("data"), null));
    }

    [Fact]
    public async Task A_log_is_moved_out_by_the_setting_and_can_then_be_moved_manually()
    {
        await WriteAsync("data", null);

        await HasKeyAsync("data", "log");
        Assert.Empty(Segments("data"));
        Directory.Move(At("log"), At("other"));
        Directory.Move(At("data"), At("moved"));
        await HasKeyAsync("moved", "other");
        Assert.Equal(At("other"), ClusterRecovery.FindLogDirectory(At("moved"), null));
        Directory.Delete(At("moved/wal"));
        Directory.Move(At("other"), At("moved/wal"));
        await HasKeyAsync("moved", null);
        await HasKeyAsync("moved", "moved/wal");
        await HasKeyAsync("moved", "log");
        Assert.Empty(Segments("moved"));
    }

    [Theory]
    [InlineData("absent")]
    [InlineData("empty")]
    [InlineData("without segments")]
    [InlineData("not named", Traits = ["Category", "Long"])]
    public async Task A_missing_log_fails_startup_and_no_new_log_is_created(string how)
    {
        await WriteAsync("data", "log");
        Directory.Move(At("log"), At("unmounted"));
        if (how != "absent")
            Directory.CreateDirectory(At("log"));
        if (how == "without segments")
            File.Copy(At("unmounted/owner"), At("log/owner"));

        string message = await RefusedAsync("data", how == "not named" ? null : "log");

        Assert.Contains($"The log of the member in {At("data")} is missing", message, StringComparison.Ordinal);
        Assert.Contains($"last in {At("log")}", message, StringComparison.Ordinal);
        Assert.Equal(how != "absent", Directory.Exists(At("log")));
        await HasKeyAsync("data", "unmounted");
    }

    [Long]
    [Theory]
    [InlineData("used")]
    [InlineData("inner")]
    [InlineData("empty")]
    public async Task The_log_of_another_member_is_rejected_even_if_it_has_the_same_ID(string data)
    {
        await WriteAsync("data", "log");
        await WriteAsync("used", "used-log");
        await WriteAsync("inner", null);

        Assert.Contains($"belongs to another data directory, which was last at {At("data")}", await RefusedAsync(data, "log"),
            StringComparison.Ordinal);
        await using (await KeyValueStore.OpenAsync(Options("data", "log")))
            await RefusedAsync(data, "log");
        Assert.False(File.Exists(At("empty/identity")));
    }

    [Fact]
    public async Task A_log_without_an_owner_file_is_not_adopted()
    {
        await WriteAsync("data", null);

        Assert.Contains("does not own", await RefusedAsync("empty", "data/wal"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_data_directory_copied_before_the_move_cannot_overwrite_the_log()
    {
        await WriteAsync("data", null);
        Copy("data", "copy");
        await HasKeyAsync("data", "log");

        Assert.Contains("does not own", await RefusedAsync("copy", "log"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_copied_data_directory_cannot_open_or_force_a_cluster_with_the_original_log()
    {
        await WriteAsync("data", "log");
        Copy("data", "copy");

        await using (await KeyValueStore.OpenAsync(Options("data", "log")))
        {
            RaftKvException locked = await Assert.ThrowsAsync<RaftKvException>(() => KeyValueStore.OpenAsync(Options("copy", "log")));
            Assert.Equal(RaftKvError.DirectoryLocked, locked.Error);
        }
        Assert.Contains("copied or moved", Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(At("copy"), "next")).Message,
            StringComparison.Ordinal);

        Copy("log", "copied-log");
        StoreRecovery.ForceNewCluster(Options("copy", "copied-log"), "next");
        await HasKeyAsync("copy", "copied-log", "next");
        await HasKeyAsync("data", "log");
    }

    [Fact]
    public async Task A_symlink_from_the_data_directory_to_the_log_directory_works()
    {
        Requires.SymbolicLinks();
        Directory.CreateDirectory(At("log"));
        Directory.CreateDirectory(At("data"));
        Directory.CreateSymbolicLink(At("data/wal"), At("log"));

        await WriteAsync("data", "log");

        await HasKeyAsync("data", "log");
    }

    [Fact]
    public async Task ForceNewCluster_finds_the_log_from_the_data_directory()
    {
        await WriteAsync("data", "log");

        StoreRecovery.ForceNewCluster(At("data"), "next");

        await HasKeyAsync("data", "log", "next");
    }

    [Fact]
    public async Task A_backup_is_restored_into_both_directories_but_not_over_an_existing_log()
    {
        await WriteAsync("data", "log");
        using MemoryStream backup = new();
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Options("data", "log")))
            await store.BackupAsync(backup);
        backup.Position = 0;

        Assert.Equal(RaftKvError.WrongDirectory, Assert.Throws<RaftKvException>(() => StoreRecovery.Restore(Options("new", "log"), backup)).Error);
        StoreRecovery.Restore(Options("new", "new-log"), backup);

        Assert.Empty(Segments("new"));
        await HasKeyAsync("new", "new-log");
    }

    [Theory]
    [InlineData(" ")]
    [InlineData("data")]
    [InlineData("data/")]
    [InlineData("data/store")]
    public void A_blank_log_directory_or_one_that_overlaps_the_data_is_rejected(string log) => Assert.StartsWith(
        "LogDirectory must be", Assert.Single(new KeyValueStoreOptions { DataDirectory = "data", LogDirectory = log }.FindMistakes()),
        StringComparison.Ordinal);

    private string At(string name) => Path.GetFullPath(name, _folder.Path);

    private string[] Segments(string name) => [.. Directory.GetFiles(At(name), "*.wal", SearchOption.AllDirectories).Order(StringComparer.Ordinal)];

    private KeyValueStoreOptions Options(string data, string? log, string cluster = "orders") => new()
    {
        DataDirectory = At(data),
        LogDirectory = log is null ? null : At(log),
        ClusterId = cluster,
        LogSegmentBytes = 64 * 1024,
        RequestTimeout = OneMember.RequestTime,
    };

    private void Copy(string from, string to)
    {
        foreach (string file in Directory.GetFiles(At(from), "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(At(to), Path.GetRelativePath(At(from), file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }
    }

    private async Task WriteAsync(string data, string? log)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Options(data, log));
        await store.PutAsync("k", "v");
    }

    private async Task HasKeyAsync(string data, string? log, string cluster = "orders")
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Options(data, log, cluster));
        Assert.Equal("v", (await store.GetAsync("k"))?.ValueText);
        await store.PutAsync("more", "v");
    }

    private async Task<string> RefusedAsync(string data, string? log)
    {
        string[] before = Segments(".");
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => KeyValueStore.OpenAsync(Options(data, log)));
        Assert.Equal(RaftKvError.WrongDirectory, refused.Error);
        Assert.Equal(before, Segments("."));
        return refused.Message;
    }
}
