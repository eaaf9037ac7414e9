using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>A member starts with all its data, or not at all. LostFileClusterTests loses each file in a simulated cluster.</summary>
public sealed class LostFileTests
{
    private const int Writes = 12;
    private const string LogMarker = "log.created";

    // Begins the paths of the files in a separate log directory, which is on the real disk.
    private const string LogFolderPrefix = "log-directory/";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, Long]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public Task The_loss_of_any_file_leaves_all_data_or_is_refused(bool isStore, bool hasCheckpoint) =>
        LoseFilesAsync(isStore, hasCheckpoint, pairs: false);

    [Theory]
    [Long]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public Task The_loss_of_any_two_files_leaves_all_data_or_is_refused(bool isStore, bool hasCheckpoint) =>
        LoseFilesAsync(isStore, hasCheckpoint, pairs: true);

    [Theory, Long, Slow]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task With_a_separate_log_directory_the_loss_of_one_or_two_files_leaves_all_data_or_is_refused(bool isStore, bool hasCheckpoint)
    {
        using TemporaryFolder logFolder = new();
        await LoseFilesAsync(isStore, hasCheckpoint, pairs: false, logFolder.Path);
        await LoseFilesAsync(isStore, hasCheckpoint, pairs: true, logFolder.Path);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Category", "Long"])]
    public async Task A_deleted_log_is_refused_by_every_start_and_by_a_forced_new_cluster(bool hasMarker)
    {
        (_, Dictionary<string, byte[]> files) = await WriteAsync(isStore: true, hasCheckpoint: false);
        FileLoss[] log = [.. files.Keys.Select(path => new FileLoss(path, null)).Where(loss => loss.IsOfLog)];
        SimulatedDisk disk = FileLoss.DiskWith(FileLoss.Apply(files, hasMarker ? log : [.. log, new FileLoss(LogMarker, null)]));
        using TemporaryFolder elsewhere = new();

        RaftKvException[] refusals =
        [
            await Assert.ThrowsAsync<RaftKvException>(() => CountAsync(disk, isStore: true)),
            Assert.Throws<RaftKvException>(() => ClusterRecovery.ForceNewCluster(disk.Root, "next")),
            await Assert.ThrowsAsync<RaftKvException>(
                () => KeyValueStore.OpenAsync(new KeyValueStoreOptions { Storage = disk.Root, LogDirectory = elsewhere.Path }, Token)),
            await Assert.ThrowsAsync<RaftKvException>(() => NodeHost.OpenAsync(Options(disk), Token)),
        ];

        Assert.All(refusals, refusal => Assert.Matches("log .* is missing: .*wal holds no log segments.* restore a backup", refusal.Message));
        Array.ForEach(log, loss => disk.WriteFile(loss.Path, files[loss.Path]));
        Assert.Equal(Writes, await CountAsync(disk, isStore: true));
    }

    [Fact]
    public async Task A_deleted_checkpoint_is_refused_with_the_name_of_the_file()
    {
        (_, Dictionary<string, byte[]> files) = await WriteAsync(isStore: false, hasCheckpoint: true);
        SimulatedDisk disk = FileLoss.DiskWith(FileLoss.Apply(files, new FileLoss("store/checkpoint", null)));

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => CountAsync(disk, isStore: false));

        Assert.Matches("store.checkpoint is missing or too old", refusal.Message);
        disk.WriteFile("store/checkpoint", files["store/checkpoint"]);
        Assert.Equal(Writes, await CountAsync(disk, isStore: false));
    }

    /// <summary>Earlier releases did the same steps, but wrote no marker.</summary>
    [Fact]
    public async Task A_first_start_that_is_interrupted_at_any_step_can_be_repeated()
    {
        SimulatedDisk disk = FileLoss.DiskWith([]);
        List<SimulatedDisk> crashedDisks = [];
        CrashExplorer explorer = new(disk, new SplittableRandom(2));
        explorer.Watch(crashedDisks.Add);
        await (await NodeHost.OpenAsync(Options(disk), Token)).DisposeAsync();

        Assert.Contains(crashedDisks, crashed => crashed.Files().SequenceEqual(["identity"]));
        foreach (SimulatedDisk crashed in crashedDisks.DistinctBy(
            crashed => string.Join(' ', crashed.Files().Select(path => $"{path}:{crashed.ReadFile(path).Count(value => value != 0)}"))))
            Assert.Equal(0, await CountAsync(crashed, isStore: false));
    }

    [Fact, Long]
    public async Task A_member_with_peers_is_readmitted_after_it_lost_its_identity_or_its_log()
    {
        await using TestCluster cluster = new(3) { Travels = true, CommandsPerCheckpoint = 1 };
        await cluster.StartAllAsync();
        // The member's checkpoint must include that entry. Otherwise nothing shows which cluster it is from, once its identity file is lost.
        await Until.True(
            () => cluster[3].Status.Raft.Configuration is { Identity: not 0 } members && members.IncarnationOf(new NodeId(3)) != 0,
            "an entry records the cluster's identity and the disk of member 3");
        await cluster[3].ProposeAsync(new byte[1], Token);
        foreach (string pattern in (string[])["identity", "*.wal"])
        {
            await Until.True(
                () => cluster.Nodes.All(node => node.Status is { IsReady: true, Raft.Configuration.Identity: not 0 }
                    && node.Status.Raft.ConfigurationIndex == cluster[3].Status.Raft.ConfigurationIndex),
                "all members know the disk of member 3");
            await cluster.StopAsync(3);
            Array.ForEach(Directory.GetFiles(cluster.DirectoryOf(3), pattern, SearchOption.AllDirectories), File.Delete);

            await cluster.StartAsync(3);

            await Until.True(() => cluster[3].Status.IsReady, "member 3 is readmitted");
            Assert.Equal(1, cluster.Machine(3).Count);
        }
    }

    private static async Task LoseFilesAsync(bool isStore, bool hasCheckpoint, bool pairs, string? logFolder = null)
    {
        (Dictionary<string, byte[]> olderFiles, Dictionary<string, byte[]> files) = await WriteAsync(isStore, hasCheckpoint, logFolder);
        List<string> failures = [];
        foreach (FileLoss[] losses in FileLoss.All(files, olderFiles, pairs))
        {
            // The two cases of docs/guarantees.md: the log went back in time, or it is gone together with all evidence of it.
            bool isRolledBack = losses.Any(loss => loss is { IsOfLog: true, IsOlderCopy: true });
            bool leavesNoEvidence = logFolder is null && !isStore && !hasCheckpoint
                && losses.Any(loss => loss.IsOfLog) && losses.Any(loss => loss.Path == LogMarker);
            long countMin = isRolledBack ? Writes / 2 : leavesNoEvidence ? 0 : Writes;
            try
            {
                long count = await CountAsync(PlaceFiles(FileLoss.Apply(files, losses), logFolder), isStore, logFolder);
                if (count < countMin)
                    failures.Add($"{string.Join(", ", losses.AsEnumerable())}: {count} of {Writes} writes");
            }
            catch (RaftKvException refusal)
            {
                bool namesFile = losses.Any(loss =>
                    refusal.Message.Contains(loss.IsOfLog ? ".wal" : Path.GetFileName(loss.Path), StringComparison.Ordinal));
                if (!namesFile || refusal.Error is not (RaftKvError.Storage or RaftKvError.WrongDirectory))
                    failures.Add($"{string.Join(", ", losses.AsEnumerable())}: {refusal.Error}: {refusal.Message}");
            }
        }
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    // Returns the files after half of the writes and after all of them, as a crash leaves them.
    private static async Task<(Dictionary<string, byte[]> Older, Dictionary<string, byte[]> Current)> WriteAsync(
        bool isStore, bool hasCheckpoint, string? logFolder = null)
    {
        SimulatedDisk disk = PlaceFiles([], logFolder);
        SplittableRandom random = new(3);
        List<Dictionary<string, byte[]>> copies = [];
        for (int half = 0; half < 2; half++)
        {
            byte[][] values = [.. Enumerable.Range(0, Writes / 2).Select(_ => new byte[hasCheckpoint ? 9000 : 10])];
            Array.ForEach(values, value => random.NextBytes(value));
            copies.Add(await (isStore ? PutAsync(disk, values, hasCheckpoint, logFolder) : ProposeAsync(disk, values, hasCheckpoint, logFolder)));
            // A separate log is copied after the member has stopped, because real files cannot be copied at one instant.
            foreach (string path in logFolder is null ? [] : Directory.GetFiles(logFolder))
                copies[^1][LogFolderPrefix + Path.GetFileName(path)] = await File.ReadAllBytesAsync(path, Token);
            disk = PlaceFiles(copies[^1], logFolder);
        }
        return (copies[0], copies[1]);
    }

    private static SimulatedDisk PlaceFiles(Dictionary<string, byte[]> files, string? logFolder)
    {
        if (logFolder is not null)
        {
            Directory.Delete(Directory.CreateDirectory(logFolder).FullName, recursive: true);
            Directory.CreateDirectory(logFolder);
        }
        Dictionary<string, byte[]> dataFiles = [];
        foreach ((string path, byte[] content) in files)
        {
            if (path.StartsWith(LogFolderPrefix, StringComparison.Ordinal))
                File.WriteAllBytes(Path.Combine(logFolder!, path[LogFolderPrefix.Length..]), content);
            else
                dataFiles[path] = content;
        }
        return FileLoss.DiskWith(dataFiles);
    }

    private static async Task<Dictionary<string, byte[]>> PutAsync(SimulatedDisk disk, byte[][] values, bool hasCheckpoint, string? logFolder)
    {
        await using KeyValueStore store = await OpenStoreAsync(disk, logFolder);
        foreach (byte[] value in values)
            await store.PutAsync(value.AsMemory(0, 8), value, cancellationToken: Token);
        // Closing writes a checkpoint.
        if (hasCheckpoint)
            await store.DisposeAsync();
        return FileLoss.FilesOf(disk);
    }

    private static async Task<Dictionary<string, byte[]>> ProposeAsync(SimulatedDisk disk, byte[][] values, bool hasCheckpoint, string? logFolder)
    {
        HashChainStateMachine machine = new(static (_, _) => { }) { CheckpointBytes = hasCheckpoint ? 1 : long.MaxValue };
        await using RaftNode node = await RaftNode.StartAsync(Options(disk, logFolder), machine, Token);
        CommandResult last = default;
        foreach (byte[] value in values)
            last = await node.ProposeAsync(value, Token);
        if (hasCheckpoint)
            await Until.True(() => node.Status.Raft.Base == last.Position, "the commands are released");
        return FileLoss.FilesOf(disk);
    }

    private static async Task<long> CountAsync(SimulatedDisk disk, bool isStore, string? logFolder = null)
    {
        if (isStore)
        {
            await using KeyValueStore store = await OpenStoreAsync(disk, logFolder);
            return await store.EnumerateAsync(KeyRange.All, cancellationToken: Token).LongCountAsync(Token);
        }
        HashChainStateMachine machine = new(static (_, _) => { });
        await using RaftNode node = await RaftNode.StartAsync(Options(disk, logFolder), machine, Token);
        await node.ReadBarrierAsync(Token);
        return machine.Read(() => machine.AppliedCommandCount);
    }

    private static Task<KeyValueStore> OpenStoreAsync(SimulatedDisk disk, string? logFolder) => KeyValueStore.OpenAsync(
        new KeyValueStoreOptions
        {
            Storage = disk.Root, LogDirectory = logFolder, LogSegmentBytes = RaftNodeOptions.LogSegmentBytesMin, RequestTimeout = Until.WaitLimit,
        },
        Token);

    private static RaftNodeOptions Options(SimulatedDisk disk, string? logFolder = null) => new()
    {
        Storage = disk.Root,
        LogDirectory = logFolder,
        LogSegmentBytes = RaftNodeOptions.LogSegmentBytesMin,
        ReleaseEntriesMin = 1,
        TickInterval = TimeSpan.FromMilliseconds(10),
        RequestTimeout = Until.WaitLimit,
    };
}
