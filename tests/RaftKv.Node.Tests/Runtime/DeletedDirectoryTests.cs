using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/operating/troubleshooting.md, "Deleted files".</summary>
public sealed class DeletedDirectoryTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public DeletedDirectoryTests() => Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows protects a directory whose lock file is open.");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_second_member_is_refused_after_the_lock_file_is_deleted()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = At("data") }, Token);
        File.Delete(At("data/LOCK"));
        // Another path meets the same locks as another process.
        Directory.CreateSymbolicLink(At("link"), At("data"));

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(
            () => KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = At("link") }, Token));

        Assert.Equal(RaftKvError.DirectoryLocked, refusal.Error);
        Assert.Equal(RaftKvError.DirectoryLocked, Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(At("link"), "next")).Error);
        await store.PutAsync("key", "value");
    }

    [Theory]
    [InlineData("delete", "data", null)]
    [InlineData("delete", "data", "log", Traits = ["Category", "Long"])]
    [InlineData("delete", "log", "log", Traits = ["Category", "Long"])]
    [InlineData("delete", "data/store", null, Traits = ["Category", "Long"])]
    [InlineData("empty", "data/wal", null, Traits = ["Category", "Long"])]
    [InlineData("move", "data", null, Traits = ["Category", "Long"])]
    [InlineData("replace", "data", null, Traits = ["Category", "Long"])]
    public async Task A_member_stops_when_its_files_are_gone(string how, string folder, string? log)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = At("data"), LogDirectory = log is null ? null : At(log), LogSegmentBytes = 1 << 16 }, Token);
        await store.PutAsync("key", "value");

        Remove(how, At(folder));

        await Until.True(() => store.Completion.IsCompleted, "the member has stopped");
        AssertCause(await Assert.ThrowsAsync<RaftKvException>(() => store.Completion), At(folder));
        await Assert.ThrowsAsync<RaftKvException>(async () => await store.PutAsync("key", "lost"));
        Assert.Equal(how is "empty" or "replace", Directory.Exists(At(folder)));
    }

    [Long]
    [Fact]
    public async Task A_host_stops_when_its_directory_is_deleted()
    {
        await using NodeHost host = await NodeHost.OpenAsync(new RaftNodeOptions { DataDirectory = At("data"), LogSegmentBytes = 1 << 16 }, Token);
        RaftNode node = await host.StartGroupAsync(new GroupId(1), [], new ListMachine(), Token);
        await node.ProposeAsync(new byte[1], Token);

        Remove("delete", At("data"));

        await Until.True(() => host.Stopped.IsCompleted, "the host has stopped");
        AssertCause(await host.Stopped, At("data"));
        AssertCause(await node.Stopped, At("data"));
    }

    private static void AssertCause(RaftKvException? reason, string path)
    {
        Assert.Equal(RaftKvError.Storage, reason?.Error);
        Assert.Contains(path, reason!.Message, StringComparison.Ordinal);
        Assert.Contains("was deleted, moved or replaced", reason.Message, StringComparison.Ordinal);
    }

    private static void Remove(string how, string path)
    {
        string[] files = Directory.GetFiles(path, "*", SearchOption.AllDirectories);
        if (how == "delete")
            Directory.Delete(path, recursive: true);
        else if (how == "empty")
            Array.ForEach(files, File.Delete);
        else
            Directory.Move(path, path + ".old");
        foreach (string file in how == "replace" ? files : [])
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            File.WriteAllBytes(file, []);
        }
    }

    private string At(string name) => Path.Combine(_folder.Path, name);
}
