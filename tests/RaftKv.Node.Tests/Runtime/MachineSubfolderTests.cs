using RaftKv.Node.Persistence;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="MachineFiles"/>: the files in a state machine's subfolders are a part of its state.</summary>
public sealed class MachineSubfolderTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("real")]
    [InlineData("simulated")]
    [InlineData("memory")]
    public async Task A_damaged_database_in_a_subfolder_is_set_aside_and_rebuilt_each_time(string disk)
    {
        using TemporaryFolder directory = new();
        using IStorageDirectory root = disk switch
        {
            "real" => OsDirectory.Open(directory.Path),
            "simulated" => new SimulatedDisk(new SplittableRandom(1)).Root,
            _ => new MemoryDirectory(),
        };
        using IStorageDirectory store = root.OpenDirectory("store");
        using IStorageDirectory database = OpenDatabase(store);
        for (int start = 1; start <= 3; start++)
        {
            await using (RaftNode node = await RaftNode.StartAsync(Options(root), _ => new ListMachine(database), Token))
                Assert.Equal(start, (await node.ProposeAsync(new byte[] { 1 }, Token)).Payload.Span[0]);
            Assert.Equal(start == 1 ? "" : "list" + MachineFiles.AsideSuffix, string.Join(' ', database.List()));
            database.Create("list").Dispose();
        }
    }

    [Fact]
    public void Found_adopts_a_database_in_a_subfolder_and_keeps_it_after_a_failed_attempt()
    {
        MemoryDirectory root = new();
        IStorageDirectory database = OpenDatabase(root.OpenDirectory("store"));
        database.Create("list").Dispose();
        Assert.Throws<TimeoutException>(() => ClusterRecovery.Found(Options(root), _ => throw new TimeoutException()));

        ClusterRecovery.Found(Options(root), _ => LogPosition.Zero);

        Assert.Equal(["list"], database.List());
    }

    [Fact]
    public async Task A_restore_refuses_state_in_a_subfolder_unless_a_failed_restore_left_it()
    {
        using MemoryStream backup = new();
        await using (RaftNode node = await RaftNode.StartAsync(Options(new MemoryDirectory()), static files => new TravellingList(files, 1), Token))
        {
            await node.ProposeAsync(new byte[] { 1 }, Token);
            await node.BackupAsync(backup, Token);
        }
        MemoryDirectory root = new();
        IStorageDirectory database = OpenDatabase(root.OpenDirectory("store"));
        database.Create("other").Dispose();
        Assert.Equal(RaftKvError.WrongDirectory, Assert.Throws<RaftKvException>(() => Restore(_ => new TravellingList(database, 1))).Error);

        database.Delete("other");
        Assert.NotNull(Record.Exception(() => Restore(static _ => throw new TimeoutException())));
        database.Create("other").Dispose();
        Restore(_ => new TravellingList(database, 1));

        Assert.Equal(["list"], database.List());

        void Restore(Func<IStorageDirectory, ISnapshotMachine> open) =>
            ClusterRecovery.Restore(Options(root), new MemoryStream(backup.ToArray()), open);
    }

    [Fact]
    public async Task A_forgotten_group_leaves_no_state_in_a_subfolder()
    {
        await using NodeHost host = await NodeHost.OpenAsync(Options(new MemoryDirectory()), Token);
        IStorageDirectory database = null!;
        await using (await host.StartGroupAsync(new GroupId(1), [], files => new ListMachine(database = OpenDatabase(files)), Token))
            database.Create("list").Dispose();

        await host.ForgetGroupAsync(new GroupId(1), Token);

        Assert.Empty(database.List());
    }

    [Fact]
    public void A_symbolic_link_is_not_a_subfolder()
    {
        Requires.SymbolicLinks();
        using TemporaryFolder directory = new();
        using IStorageDirectory root = OsDirectory.Open(directory.Path);
        using IStorageDirectory database = OpenDatabase(root);
        Directory.CreateSymbolicLink(Path.Combine(root.Path, "link"), database.Path);

        Assert.Equal(["databases"], root.ListDirectories());
    }

    private static RaftNodeOptions Options(IStorageDirectory root) =>
        new() { Storage = root, LogSegmentBytes = 64 * 1024, RequestTimeout = Until.WaitLimit };

    private static IStorageDirectory OpenDatabase(IStorageDirectory files)
    {
        using IStorageDirectory databases = files.OpenDirectory("databases");
        return databases.OpenDirectory("orders");
    }
}
