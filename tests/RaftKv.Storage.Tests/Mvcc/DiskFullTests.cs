using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>
/// Tests a full disk of any size. Writes are rejected cleanly and reads continue. Deletions, compaction and checkpoints use the reserve until there
/// is space again.
/// </summary>
public class DiskFullTests
{
    private const long FirstCapacityBytes = 150_000;
    private const long CapacityStepBytes = 1024;
    private const int Capacities = 60;
    private const long OperationsToOpen = 7;     // the store does not exist before these operations
    private const int KeysUntilFull = 40;

    private static readonly MvccOptions Options = new()
    {
        PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 20_000, ReserveBytes = 100 << 10,
    };

    [Fact]
    public void The_store_recovers_through_its_reserve_on_a_full_disk_of_any_size()
    {
        for (int i = 0; i < Capacities; i++)
            Run(FirstCapacityBytes + i * CapacityStepBytes);
    }

    [Fact]
    public void The_store_recovers_through_its_reserve_when_the_disk_fills_at_any_operation()
    {
        var options = new MvccOptions { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 2000 };
        for (long fullAt = OperationsToOpen; ; fullAt++)
        {
            var disk = new SimulatedDisk(new SplittableRandom(1));
            disk.Faults = operation =>
            {
                if (operation.Number == fullAt)
                    disk.CapacityBytes = disk.UsedBytes;
                return DiskFault.None;
            };
            if (!Run(disk, options, keysMin: 0, KeysUntilFull))
                break;
        }
    }

    private static void Run(long capacityBytes)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1)) { CapacityBytes = capacityBytes };
        Run(disk, Options, keysMin: 20, int.MaxValue);
    }

    // Returns whether the disk became full. A store with few keys needs a reserve as large as its data, so a new key then needs more disk space.
    private static bool Run(SimulatedDisk disk, MvccOptions options, int keysMin, int keysMax)
    {
        bool wasFull;
        var model = new VersionModel();
        long index = 0;
        using (MvccStore store = MvccStore.OpenUnguarded(disk.Root, options))
        {
            int keys = 0;
            while ((keys < keysMax || disk.CapacityBytes != long.MaxValue) && TryPut(store, model, keys, ref index))
            {
                keys++;
                if (store.CheckpointDue)
                    store.Checkpoint();
            }
            Assert.True(keys >= keysMin, $"only {keys} keys fit in {disk.CapacityBytes} bytes");
            wasFull = disk.CapacityBytes != long.MaxValue;
            Assert.Equal(!wasFull, TryPut(store, model, keys, ref index));
            Same(store, model);
            store.Checkpoint();
            Clear(store, model, keys, ref index);
            if (keysMin == 0)
                disk.CapacityBytes = long.MaxValue;
            for (int key = 0; key < keys / 2; key++)
                Assert.True(TryPut(store, model, key, ref index), $"key {key} of {keys} at {disk.CapacityBytes} bytes");
            store.Checkpoint();
            Same(store, model);
            Assert.Empty(store.Check().Defects);
        }
        using MvccStore reopened = MvccStore.OpenUnguarded(disk.Root, options);
        Assert.Empty(reopened.Check().Defects);
        Same(reopened, model);
        return wasFull;
    }

    // Deletes a few keys at a time and reclaims their space. No step may fail with a full disk.
    private static void Clear(MvccStore store, VersionModel model, int keys, ref long index)
    {
        for (int key = 0; key < keys; key++)
        {
            if (key % 4 == 0)
                continue;
            using (MvccWriteTransaction batch = store.BeginWrite())
            {
                int order = 0;
                var range = new RangeQuery { Key = Key(key) };
                Assert.Equal(model.Delete(range, ref order), batch.DeleteRange(range.Key, range.RangeEnd));
                model.Compacted = model.Revision;
                Assert.Equal(RevisionStatus.Ok, batch.Compact(batch.Revision));
                batch.Commit(new StorePosition(1, ++index));
            }
            if (key % 8 != 7)
                continue;
            while (store.CompactStep(8))
            {
            }
            store.Checkpoint();
        }
        while (store.CompactStep(8))
        {
        }
        store.Checkpoint();
        store.Checkpoint();
    }

    private static bool TryPut(MvccStore store, VersionModel model, int number, ref long index)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        var value = new byte[number % 10 == 3 ? 3000 : 200];
        value.AsSpan().Fill((byte)number);
        try
        {
            batch.Put(Key(number), value);
            batch.Commit(new StorePosition(1, index + 1));
        }
        catch (StorageFullException)
        {
            return false;
        }
        index++;
        int order = 0;
        model.Put(Key(number), value, 0, ref order);
        return true;
    }

    private static byte[] Key(int number) => [(byte)(number * 37), (byte)(number >> 3), (byte)number];

    private static void Same(MvccStore store, VersionModel model)
    {
        using MvccReadTransaction view = store.BeginRead();
        Expect.SameRange(model, view, new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] });
    }
}
