using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests that no size of store, batch or read exhausts the smallest cache.</summary>
public sealed class SmallCacheTests
{
    private const int SmallValueBytes = 150;
    private const int RunBytes = 32 * WorkloadStore.PageBytes;

    // Checkpoints are as rare as with the default options.
    private static readonly MvccOptions Options = new() { PageSizeBytes = WorkloadStore.PageBytes, CacheBytes = WorkloadStore.SmallestCacheBytes };

    private readonly SplittableRandom _random = new(1);
    private readonly SimulatedDisk _disk = new(new SplittableRandom(2));

    [Long]
    [Fact]
    public void One_batch_may_write_pages_all_over_a_file_that_is_much_larger_than_the_cache()
    {
        using var workload = new WorkloadStore(_disk.Root, Options);

        workload.WriteBatch(LeavesBetweenRuns(runCount: 700));

        Assert.True(workload.Store.UsedBytes > 64 * Options.CacheBytes);
        Assert.InRange(workload.Store.MemoryBytes, 0, Options.CacheBytes);
        workload.Store.Checkpoint();
        workload.AssertMatchesModel();
    }

    [Fact]
    [Long]
    public void A_store_of_2000_times_its_cache_takes_writes_under_an_old_reader_and_levels_off()
    {
        const int runCount = 19_500;
        using TemporaryFolder folder = new();
        using IStorageDirectory directory = OsDirectory.Open(folder.Path);
        using var workload = new WorkloadStore(directory, Options);
        workload.Write(LeavesBetweenRuns(runCount));
        workload.Restart();
        long loadedBytes = workload.Store.UsedBytes;
        Assert.InRange(loadedBytes / Options.CacheBytes, 2000, 2500);
        using (MvccReadTransaction view = workload.Store.BeginRead())
        {
            for (int round = 0; round < 4; round++)
            {
                // Overwrites small values, and inserts keys between them.
                workload.Write(Enumerable.Range(0, 10_000).Select(_ => (_random.Next(runCount) * 16L + _random.Range(1, 10), SmallValueBytes)));
                Assert.InRange(workload.Store.UsedBytes, 0, loadedBytes + loadedBytes / 50);
            }
            Assert.Equal(RunBytes, view.Get(WorkloadStore.Key(0))!.Value.Length);
        }
        // The root of the page table takes 8 bytes for each 2,048 pages, and is not limited by the budget.
        Assert.InRange(workload.Store.MemoryBytes, 0, Options.CacheBytes + loadedBytes / WorkloadStore.PageBytes / 64);
        workload.Restart();
        Assert.Empty(workload.Store.Check().Defects);
    }

    [Fact]
    public void A_range_of_keys_with_different_leases_can_be_deleted()
    {
        const int keys = 4000;
        using var workload = new WorkloadStore(_disk.Root, Options);
        byte[] KeyOf(int number) => [.. WorkloadStore.Key(number), .. new byte[50]];
        using (MvccWriteTransaction batch = workload.Store.BeginWrite())
        {
            for (int key = 0; key < keys; key++)
                batch.Put(KeyOf(key), [], lease: _random.Range(1, int.MaxValue));
            batch.Commit(default);
        }

        using (MvccWriteTransaction batch = workload.Store.BeginWrite())
        {
            Assert.Equal(keys, batch.DeleteRange(new byte[1], new byte[1]));
            batch.Commit(default);
        }

        Assert.Equal(0, workload.Trees[MvccTreeId.Leases].EntryCount);
    }

    [Theory]
    [InlineData(RangeOrder.None)]
    [InlineData(RangeOrder.Descending)]
    public void A_leaf_whose_buffered_versions_all_lie_in_different_pages_can_be_scanned(RangeOrder order)
    {
        const int keys = 500;
        const int fillersPerPage = 5;
        using var workload = new WorkloadStore(_disk.Root, new MvccOptions { CacheBytes = 1 << 20, SettledBytesMax = 0 });
        IEnumerable<(long, int)> Fillers(int key) => Enumerable.Range(keys + key * fillersPerPage, fillersPerPage).Select(i => ((long)i, 800));
        workload.WriteBatch(Enumerable.Range(0, keys).SelectMany(key => Fillers(key).Append((key, 0))));
        workload.Store.Checkpoint();
        for (int key = 0; key < keys; key++)
        {
            using (MvccWriteTransaction batch = workload.Store.BeginWrite())
            {
                batch.TreeTransaction.MetaFields[MvccMetaFieldIndex.BufferGeneration]++;
                batch.Commit(default);
            }
            workload.WriteBatch(Fillers(key).Append((key, 1)));
        }

        using MvccReadTransaction view = workload.Store.BeginRead();
        RangeResult result = view.Range(new RangeQuery { Key = WorkloadStore.Key(0), RangeEnd = WorkloadStore.Key(keys), Order = order });

        Assert.Equal(keys, result.Items.Count(pair => pair.Value.Length == 1));
    }

    [Long]
    [Fact]
    public void A_large_batch_may_follow_many_small_ones_without_a_checkpoint()
    {
        using BTreeStore store = BTreeStore.Open(_disk.Root, WorkloadStore.PageBytes, WorkloadStore.SmallestCacheBytes);
        PutInOneBatch(store, Enumerable.Range(0, 6000));
        store.Checkpoint();
        for (int i = 0; i < 80_000; i++)
            PutInOneBatch(store, [0]);

        PutInOneBatch(store, Enumerable.Range(0, 1000).Select(_ => _random.Next(6000)));

        Assert.Equal(6000, store.Count);
    }

    [Fact]
    public void An_old_reader_does_not_keep_the_checksums_of_newer_pages()
    {
        using BTreeStore store = BTreeStore.Open(_disk.Root, WorkloadStore.PageBytes, WorkloadStore.SmallestCacheBytes);
        PutInOneBatch(store, [0]);
        using BTreeReadTransaction view = store.BeginRead();

        for (int round = 0; round < 20; round++)
        {
            PutInOneBatch(store, Enumerable.Range(round * 600, 600));
            store.Checkpoint();
        }

        // A round writes about 110 pages. The first round is close enough to the reader to be kept.
        Assert.InRange(store.TreeStore.Cache.PendingChecksums.Count, 0, 300);
    }

    [Fact]
    public void A_cursor_can_reload_its_page_after_a_checkpoint_has_sealed_the_parent()
    {
        const int keys = 3000;
        using BTreeStore store = BTreeStore.Open(_disk.Root, WorkloadStore.PageBytes, WorkloadStore.SmallestCacheBytes);
        PutInOneBatch(store, Enumerable.Range(0, keys));
        store.Checkpoint();
        PutInOneBatch(store, [0]);
        // Copies the first leaf's parent before that has the leaf's checksum.
        CheckpointDuring(store, () => PutInOneBatch(store, [20]));
        using BTreeReadTransaction view = store.BeginRead();
        BTreeCursor cursor = view.Cursor();
        Assert.True(cursor.SeekFirst());

        store.Checkpoint();
        // Evicts the first leaf.
        for (int key = 0; key < 3 * keys; key++)
            Assert.True(view.TryGet(WorkloadStore.Key(100 + key % (keys - 100)), new byte[SmallValueBytes], out _));

        Assert.Equal(WorkloadStore.Key(0), cursor.Key.ToArray());
    }

    [Fact]
    public void A_leaf_that_becomes_the_root_during_a_checkpoint_keeps_its_checksum()
    {
        using (BTreeStore store = BTreeStore.Open(_disk.Root, WorkloadStore.PageBytes, WorkloadStore.SmallestCacheBytes))
        {
            PutInOneBatch(store, Enumerable.Range(0, 7));     // a full leaf, and a leaf with one key
            CheckpointDuring(store, () => PutInOneBatch(store, [6]));
            CheckpointDuring(store, () =>
            {
                using BTreeWriteTransaction batch = store.BeginWrite();
                batch.Delete(WorkloadStore.Key(6));
                batch.Commit();
            });
            store.Checkpoint();
        }

        using BTreeStore reopened = BTreeStore.Open(_disk.Root, WorkloadStore.PageBytes, WorkloadStore.SmallestCacheBytes);
        Assert.Empty(new StoreIntegrityChecker(reopened.TreeStore).Run().Defects);
        Assert.Equal(6, reopened.Count);
    }

    // Runs an action when the checkpoint writes its first leaf, before it has sealed a branch.
    private void CheckpointDuring(BTreeStore store, Action action)
    {
        _disk.Faults = operation =>
        {
            if (operation.Kind != DiskOperationKind.Write)
                return DiskFault.None;
            _disk.Faults = null;
            action();
            return DiskFault.None;
        };
        store.Checkpoint();
        Assert.Null(_disk.Faults);
    }

    // Runs bypass the cache, so they are a cheap way to a large file. Each leaf lands in another leaf of the page table.
    private static IEnumerable<(long, int)> LeavesBetweenRuns(int runCount) =>
        Enumerable.Range(0, runCount).SelectMany(run => Enumerable.Range(0, 8).Select(i => (run * 16L + i, i == 0 ? RunBytes : SmallValueBytes)));

    private static void PutInOneBatch(BTreeStore store, IEnumerable<int> keys)
    {
        using BTreeWriteTransaction batch = store.BeginWrite();
        foreach (int key in keys)
            batch.Put(WorkloadStore.Key(key), new byte[SmallValueBytes]);
        batch.Commit();
    }
}
