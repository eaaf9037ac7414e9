using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Trees;

/// <summary>Tests running out of memory at the worst moments: during a checkpoint, and while a tree's first page is created.</summary>
public class ScarceMemoryTests
{
    private const int PageBytes = 1024;
    private const int TinyCacheBytes = 1;    // rounded up to the minimum of 320 pages
    private const int Keys = 6000;
    private const int ValueBytes = 100;

    [Fact]
    public void A_checkpoint_that_ran_out_of_memory_is_complete_when_retried()
    {
        int failures = 0;
        for (int writesBefore = 0; writesBefore < 8; writesBefore++)
        {
            var disk = new SimulatedDisk(new SplittableRandom(1));
            using (BTreeStore store = BTreeStore.Open(disk.Root, PageBytes, TinyCacheBytes))
            {
                Fill(store);
                failures += FailsForWantOfMemory(store.TreeStore, disk, writesBefore) ? 1 : 0;
                store.Checkpoint();
                AssertHolds(store);
            }
            using BTreeStore again = BTreeStore.Open(disk.Root, PageBytes, TinyCacheBytes);
            AssertHolds(again);
        }
        Assert.True(failures > 0);
    }

    [Fact]
    public void The_first_page_of_a_tree_is_not_spilled_while_it_is_empty()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using BTreeStore plain = BTreeStore.Open(disk.Root, PageBytes, TinyCacheBytes);
        TreeStore store = plain.TreeStore;
        TreeTransaction transaction = store.BeginWrite();
        // The tree's page will be isolated and precede the others, so it is written first.
        uint first = store.FreeList.TakePage();
        store.FreeList.TakePage();
        while (!store.Cache.DirtyPages.IsOverLimit)
            MakePage(transaction);
        store.FreeList.ReturnUnpublishedPage(first);
        disk.Faults = operation =>
        {
            if (operation.Kind == DiskOperationKind.Write)
                store.Cache.EvictUnreachablePages([first]);    // as if the frame were evicted
            return DiskFault.None;
        };
        transaction.BeginChange(mayUseReserve: false);
        long writes = disk.Writes;
        Exception? failure = Record.Exception(() => store.Writer.Put(transaction, BTreeStore.TreeId, Key(1), Value(1), isOverflow: false));
        disk.Faults = null;
        store.Rollback(transaction);
        Assert.Null(failure);
        Assert.True(disk.Writes > writes);
    }

    // Uses up all memory during a checkpoint, before spilled branches are read and sealed. Returns whether the checkpoint failed.
    private static bool FailsForWantOfMemory(TreeStore store, SimulatedDisk disk, int writesBefore)
    {
        disk.Faults = operation =>
        {
            if (operation.Kind == DiskOperationKind.Write && writesBefore-- == 0)
                TakeAll(store);
            return DiskFault.None;
        };
        Exception? failure = Record.Exception(store.Checkpoint);
        disk.Faults = null;
        store.Rollback(store.BeginWrite());    // reclaims the freed pages
        if (failure is not null)
            Assert.IsType<StorageBusyException>(failure);
        return failure is not null;
    }

    // Fills the cache with dirty pages that one transaction creates and frees.
    private static void TakeAll(TreeStore store)
    {
        TreeTransaction transaction = store.BeginWrite();
        Exception? failure = null;
        while (failure is null)
        {
            transaction.Reader.Pin();    // the oldest access never waits, and a new access does not pin evicted frames
            failure = Record.Exception(() => MakePage(transaction));
        }
        Assert.IsType<StorageBusyException>(failure);
        Assert.All(transaction.CreatedPages, page => transaction.FreePage(page, transaction.Id));
        store.Commit(transaction);
    }

    private static void MakePage(TreeTransaction transaction)
        => transaction.AllocatePage(out PagePointer page).Clear(page.PageNumber, PageKind.Leaf, 0, transaction.Id, PageBytes);

    private static void Fill(BTreeStore store)
    {
        using BTreeWriteTransaction transaction = store.BeginWrite();
        for (int i = 0; i < Keys; i++)
            transaction.Put(Key(i), Value(i));
        transaction.Commit();
    }

    private static void AssertHolds(BTreeStore store)
    {
        Assert.Empty(new StoreIntegrityChecker(store.TreeStore).Run().Defects);
        using BTreeReadTransaction view = store.BeginRead();
        var value = new byte[ValueBytes];
        for (int i = 0; i < Keys; i++)
        {
            Assert.True(view.TryGet(Key(i), value, out _));
            Assert.Equal(Value(i), value);
        }
    }

    private static byte[] Key(int number)
    {
        var key = new byte[8];
        BinaryPrimitives.WriteInt64BigEndian(key, number);
        return key;
    }

    private static byte[] Value(int number)
    {
        var value = new byte[ValueBytes];
        BinaryPrimitives.WriteInt32LittleEndian(value, number);
        return value;
    }
}
