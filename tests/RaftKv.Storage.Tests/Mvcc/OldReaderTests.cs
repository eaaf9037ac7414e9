using System.Buffers.Binary;
using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests long-running views during puts, as when a snapshot is read. A view pins the pages that it can reach, and no others.</summary>
public class OldReaderTests
{
    private const int Keys = 20_000;
    private const int BusyKeys = 50;
    private const int Puts = 4000;

    [Long]
    [Fact]
    public void Puts_during_an_open_view_neither_grow_the_file_nor_trigger_checkpoints()
    {
        (int checkpoints, long bytes) = Run(views: 0);
        (int beside, long bytesBeside) = Run(views: 1);
        Assert.InRange(beside, 0, checkpoints + 2);
        Assert.InRange(bytesBeside, 0, bytes * 5 / 4);
    }

    [Long]
    [Fact]
    public void Views_of_different_ages_keep_their_snapshots()
    {
        (_, long bytes) = Run(views: 0);
        (_, long bytesBeside) = Run(views: 4);
        Assert.InRange(bytesBeside, 0, bytes * 3 / 2);
    }

    [Long]
    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    public void Checkpoints_during_an_open_view_do_not_grow_the_file(int views)
    {
        (_, long bytes) = Run(views: 0, checkpointPuts: 20);
        (_, long bytesBeside) = Run(views, checkpointPuts: 20);
        Assert.InRange(bytesBeside, 0, bytes * 3 / 2);
    }

    private static (int Checkpoints, long Bytes) Run(int views, int checkpointPuts = int.MaxValue)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var options = new MvccOptions { CacheBytes = 8 << 20, CheckpointBytes = 4 << 20 };
        using MvccStore store = MvccStore.Open(disk.Root, options);
        for (int key = 0; key < Keys; key += 100)
            Put(store, Enumerable.Range(key, 100), 0);
        store.Checkpoint();
        List<(MvccReadTransaction View, int Put)> open = [];
        int checkpoints = 0;
        for (int put = 1; put <= Puts; put++)
        {
            if (open.Count < views && put % (Puts / 8) == 1)
                open.Add((store.BeginRead(), put - 1));
            Put(store, [put % BusyKeys], put);
            // A short-lived reader spans one batch.
            using (MvccReadTransaction brief = store.BeginRead())
            {
                Put(store, [put % BusyKeys], put);
                Assert.Equal(put, Find(brief, put % BusyKeys));
            }
            store.Tidy();
            if (!store.CheckpointDue && put % checkpointPuts != 0)
                continue;
            store.Checkpoint();
            checkpoints++;
        }
        foreach ((MvccReadTransaction view, int last) in open)
        {
            for (int key = 0; key < Keys; key++)
                Assert.Equal(key < BusyKeys && last > 0 ? last - (last - key + BusyKeys) % BusyKeys : 0, Find(view, key));
            view.Dispose();
        }
        Assert.Empty(store.Check().Defects);
        return (checkpoints, store.FileBytes);
    }

    private static int Find(MvccReadTransaction view, int key) => BinaryPrimitives.ReadInt32LittleEndian(view.Get(Name(key))!.Value.Span);

    private static byte[] Name(int key) => Encoding.ASCII.GetBytes($"key{key:D13}");

    private static void Put(MvccStore store, IEnumerable<int> keys, int number)
    {
        var value = new byte[256];
        BinaryPrimitives.WriteInt32LittleEndian(value, number);
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        foreach (int key in keys)
        {
            batch.BeginCommand();
            batch.Put(Name(key), value);
        }
        batch.Commit(default);
    }
}
