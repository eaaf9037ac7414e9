using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Recovery;

namespace RaftKv.Node.Tests.Persistence;

/// <summary>Source: <see cref="LogDirectory"/>.</summary>
public sealed class LogMoveTests
{
    private static readonly WalOptions Small = new() { SegmentBytes = 64 * 1024, PreparesAhead = false };

    [Theory]
    [InlineData(0)]
    [InlineData(40, Traits = ["Category", "Long"])]
    public void A_power_cut_at_any_moment_of_a_move_loses_no_entry(int entries)
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        using (IStorageDirectory root = disk.Root.OpenDirectory("data"))
            IdentityFile.Create(root, new NodeIdentity("orders", new NodeId(1), 77));
        if (entries > 0)
            Use(disk, isOutside: false, log => Append(log, entries));
        CrashExplorer explorer = new(disk, new SplittableRandom(2), statesMax: 8);

        explorer.Watch(crashed =>
        {
            // An operator may abandon the move, continue with the inner log, and move it later.
            bool wasDecided = IdentityFile.Read(crashed.Root.OpenDirectory("data"))!.ExternalLogLocation is not null;
            Use(crashed, isOutside: wasDecided, log => Append(log, 1));
            Use(crashed, isOutside: true, log => Assert.Equal(entries + 1, ReadAll(log)));
            Assert.DoesNotContain(crashed.Files(), file => file.Contains("data/wal/", StringComparison.Ordinal));
        });
        Use(disk, isOutside: true, log => Assert.Equal(entries, ReadAll(log)));

        Assert.True(explorer.Moments > 15);
    }

    [Theory, Slow]
    [InlineData(3)]
    [InlineData(100, Traits = ["Category", "Long"])]
    public void Interrupted_restores_and_moves_lose_no_write_in_the_simulator(int seeds) =>
        Assert.Empty(Enumerable.Range(0, seeds).Select(static round => LogMoveStory.Run(Seeds.First + (ulong)round)).OfType<string>());

    private static void Use(SimulatedDisk disk, bool isOutside, Action<WriteAheadLog> use)
    {
        using IStorageDirectory root = disk.Root.OpenDirectory("data");
        NodeIdentity identity = IdentityFile.Read(root)!;
        IStorageDirectory files = isOutside ? disk.Root.OpenDirectory("log") : root.OpenDirectory("wal");
        using LogDirectory directory = LogDirectory.VerifyAndLock(root, identity, files, isDefaultLocation: !isOutside);
        directory.MigrateAndRecordLocation(identity, Small);
        using WriteAheadLog log = WriteAheadLog.Open(directory.LogFolder, Small);
        use(log);
    }

    private static void Append(WriteAheadLog log, int entries)
    {
        for (int i = 0; i < entries; i++)
        {
            WalBatch batch = new();
            batch.AddEntry(0, log.LastIndex(0) + 1, 1, 0, Enumerable.Repeat((byte)7, 3000).ToArray());
            log.Append(batch);
        }
    }

    private static int ReadAll(WriteAheadLog log) => log.LastIndex(0) == 0 ? 0 : log.Read(0, 1, log.LastIndex(0), long.MaxValue, []);
}
