using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>A process is killed after it has written a checkpoint and before it has flushed it. The power fails after the next start.</summary>
public sealed class UnflushedCheckpointTests
{
    private static readonly MvccOptions Options = new() { CacheBytes = 1 << 20 };

    [Fact]
    public void The_checkpoint_that_a_store_opens_at_is_durable()
    {
        for (ulong seed = 1; seed <= 8; seed++)
        {
            SimulatedDisk disk = new(new SplittableRandom(seed));
            byte[] earlier = WriteCheckpoint(disk, 1);
            byte[] later = WriteCheckpoint(disk, 2);
            disk.WriteFile(MvccStore.FileName, earlier);
            using (IStorageFile file = disk.Root.Open(MvccStore.FileName))
                file.Write(0, later);
            disk.Kill();

            Assert.Equal(2, ReadDurableIndex(disk));
            disk.Crash();

            Assert.Equal(2, ReadDurableIndex(disk));
        }
    }

    private static byte[] WriteCheckpoint(SimulatedDisk disk, long index)
    {
        using (MvccStore store = MvccStore.OpenUnguarded(disk.Root, Options))
        {
            using (MvccWriteTransaction transaction = store.BeginWrite())
                transaction.Commit(new StorePosition(1, index));
            store.Checkpoint();
        }
        return disk.ReadFile(MvccStore.FileName);
    }

    private static long ReadDurableIndex(SimulatedDisk disk)
    {
        using MvccStore store = MvccStore.OpenUnguarded(disk.Root, Options);
        return store.Durable.Index;
    }
}
