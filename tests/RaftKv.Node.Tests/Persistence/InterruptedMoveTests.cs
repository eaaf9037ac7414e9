using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Persistence;

/// <summary>Source: docs/using/log-stores.md. Each procedure is interrupted at each file, and the member starts with both settings.</summary>
public sealed class InterruptedMoveTests : IDisposable
{
    private const int Keys = 40;

    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("log")]
    [InlineData(null)]
    public async Task A_log_that_is_split_is_refused_unchanged_until_its_move_is_finished(string? setting)
    {
        await WriteAsync(Options("data", "log"));
        string[] files = [.. ListFiles("log").OrderBy(static name => name != "owner")];
        Array.ForEach(files[..3], name => Move("log", "data/wal", name));
        Dictionary<string, byte[]> before = ReadAll();

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => KeyValueStore.OpenAsync(Options("data", setting), Token));

        Assert.Contains("is split between", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(refusal.Error, Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(At("data"), "next")).Error);
        Assert.Equal(before, ReadAll());
        Array.ForEach(files[3..], name => Move("log", "data/wal", name));
        Assert.Equal(Keys, await CountAsync(Options("data", null)));
    }

    [Fact]
    public async Task A_copy_of_the_log_is_refused_once_the_member_has_written_to_the_original()
    {
        await WriteAsync(Options("data", "log"));
        Directory.CreateDirectory(At("other"));
        Array.ForEach(ListFiles("log"), name => File.Copy(At($"log/{name}"), At($"other/{name}")));
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Options("data", "log"), Token))
            await store.PutAsync("later", "value");

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => KeyValueStore.OpenAsync(Options("data", "other"), Token));

        Assert.Contains("old copy", refusal.Message, StringComparison.Ordinal);
    }

    [Long, Slow]
    [Theory]
    [InlineData("log", "data/wal", "log", "data", null)]
    [InlineData("log", "other", "log", "data", "other")]
    [InlineData("data", "moved", "log", "moved", "log")]
    [InlineData("data", "moved", null, "moved", null)]
    public async Task A_start_during_a_move_is_refused_or_has_every_key(string source, string to, string? oldLog, string newData, string? newLog)
    {
        await WriteAsync(Options("data", oldLog));
        // A directory with only this file is an empty one.
        File.Delete(At($"{source}/LOCK"));
        Dictionary<string, byte[]> original = ReadAll();
        string[] names = ListFiles(source);
        string[] storeLast = [.. names.OrderBy(static name => name.StartsWith("store", StringComparison.Ordinal))];
        List<string> failures = [];
        foreach ((string[] order, int moved, bool hasHalfFile, bool isNew) in
            from order in (string[][])[names, [.. Enumerable.Reverse(names)], .. source == "data" ? (string[][])[storeLast] : []]
            from moved in Enumerable.Range(1, names.Length - 1)
            from hasHalfFile in (bool[])[false, true]
            from isNew in (bool[])[false, true]
            select (order, moved, hasHalfFile, isNew))
        {
            ResetTo(original);
            Array.ForEach(order[..moved], name => Move(source, to, name));
            byte[] content = original[At($"{source}/{order[moved]}")];
            if (hasHalfFile)
                Write(At($"{to}/{order[moved]}"), content[..(content.Length / 2)]);
            string when = $"{(isNew ? "new" : "old")} settings, before {order[moved]}{(hasHalfFile ? " (half)" : "")} after {order[moved - 1]}";
            long? count = await CountAsync(isNew ? Options(newData, newLog) : Options("data", oldLog));
            if (count is null)
            {
                Array.ForEach(ListFiles(source), name => Move(source, to, name));
                (count, when) = (await CountAsync(Options(newData, newLog)), $"{when}, refused and finished");
            }
            if (count != Keys)
                failures.Add($"{when}: {count} keys");
        }
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    [Fact]
    public void A_restore_that_is_killed_while_it_moves_its_log_can_be_repeated()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        void Restore() => ClusterRecovery.Found(new RaftNodeOptions { Storage = disk.Root, LogDirectory = At("log") }, static _ => LogPosition.Zero);
        Directory.CreateDirectory(At("log"));
        disk.Faults = _ => Directory.GetFiles(At("log"), "*.wal").Length > 0 ? DiskFault.Crash : DiskFault.None;
        Assert.Throws<RaftKvException>(Restore);
        disk.Faults = null;
        disk.Crash();

        Restore();

        Assert.DoesNotContain(disk.Files(), static path => path.EndsWith(".wal", StringComparison.Ordinal));
        Assert.Contains("restore is complete", Assert.Throws<RaftKvException>(Restore).Message, StringComparison.Ordinal);
    }

    private static async Task WriteAsync(KeyValueStoreOptions options)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(options, Token);
        SplittableRandom random = new(1);
        for (int key = 0; key < Keys; key++)
        {
            byte[] value = new byte[4000];
            random.NextBytes(value);
            await store.PutAsync($"key/{key}", value);
        }
    }

    // Returns null if the start is refused.
    private static async Task<long?> CountAsync(KeyValueStoreOptions options)
    {
        KeyValueStore store;
        try
        {
            store = await KeyValueStore.OpenAsync(options, Token);
        }
        catch (RaftKvException refusal) when (refusal.Error is RaftKvError.WrongDirectory or RaftKvError.Storage)
        {
            return null;
        }
        await using (store)
        {
            long count = 0;
            for (int key = 0; key < Keys; key++)
                count += await store.GetAsync($"key/{key}") is null ? 0 : 1;
            return count;
        }
    }

    private static void Write(string path, byte[] content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllBytes(path, content);
    }

    private KeyValueStoreOptions Options(string data, string? log) => new()
    {
        DataDirectory = At(data),
        LogDirectory = log is null ? null : At(log),
        LogSegmentBytes = 64 * 1024,
        RequestTimeout = Until.WaitLimit,
    };

    private string At(string name) => Path.GetFullPath(name, _folder.Path);

    private string[] ListFiles(string folder) => [.. Directory.GetFiles(At(folder), "*", SearchOption.AllDirectories)
        .Select(path => Path.GetRelativePath(At(folder), path)).Order(StringComparer.Ordinal)];

    private Dictionary<string, byte[]> ReadAll() => ListFiles(".").Select(At).ToDictionary(static path => path, File.ReadAllBytes);

    private void ResetTo(Dictionary<string, byte[]> files)
    {
        Array.ForEach(_folder.Info.GetDirectories(), static folder => folder.Delete(recursive: true));
        foreach ((string path, byte[] content) in files)
            Write(path, content);
    }

    private void Move(string from, string to, string name)
    {
        Write(At($"{to}/{name}"), File.ReadAllBytes(At($"{from}/{name}")));
        File.Delete(At($"{from}/{name}"));
    }
}
