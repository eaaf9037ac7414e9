using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests that the file shrinks in slices, while all data stays readable.</summary>
public class MvccShrinkTests
{
    [Theory]
    [InlineData(100)]
    [InlineData(3000)]
    public void After_most_keys_are_deleted_and_compacted_the_file_shrinks_to_what_is_left(int valueBytes)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var model = new VersionModel();
        var options = new MvccOptions { PageSizeBytes = 1024, CacheBytes = 1 << 20, ReserveBytes = 0 };
        using (MvccStore store = MvccStore.Open(disk.Root, options))
        {
            for (int batch = 0; batch < 20; batch++)
                Fill(store, model, batch, valueBytes);
            long full = disk.ReadFile("store.db").Length;
            Delete(store, model);
            while (store.CompactStep())
            {
            }
            for (int round = 0; round < 4; round++)
            {
                store.Checkpoint();
                while (store.ShrinkStep(20))
                {
                }
                Assert.Empty(store.Check().Defects);
            }
            store.Checkpoint();
            long left = disk.ReadFile("store.db").Length;
            Assert.True(left < full / 5, $"{left} of {full} bytes are left");
            Assert.True(left < 13 * store.UsedBytes / 10, $"{left} bytes for {store.UsedBytes} in use");
        }
        using MvccStore reopened = MvccStore.Open(disk.Root, options);
        Assert.Empty(reopened.Check().Defects);
        using MvccReadTransaction view = reopened.BeginRead();
        Expect.SameRange(model, view, new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Idle_maintenance_shrinks_the_file_and_then_stops(bool underReader)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var model = new VersionModel();
        var options = new MvccOptions { PageSizeBytes = 1024, CacheBytes = 16 << 20, ReserveBytes = 0 };
        using MvccStore store = MvccStore.Open(disk.Root, options);
        for (int batch = 0; batch < 20; batch++)
            Fill(store, model, batch, 100);
        long full = disk.ReadFile("store.db").Length;
        MvccReadTransaction? reader = underReader ? store.BeginRead() : null;
        Delete(store, model);
        Idle(store);
        if (underReader)
        {
            reader!.Dispose();
            // The idle store has not noticed the change. The next write makes it check again.
            Fill(store, model, 20, 100);
            Idle(store);
        }
        Assert.True(disk.ReadFile("store.db").Length < full / 5, $"{disk.ReadFile("store.db").Length} of {full} bytes are left");
        Assert.Empty(store.Check().Defects);
        using MvccReadTransaction view = store.BeginRead();
        Expect.SameRange(model, view, new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] });
    }

    [Fact]
    public void ShrinkAgain_releases_space_that_a_reader_had_pinned_without_a_write()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var model = new VersionModel();
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { PageSizeBytes = 1024, CacheBytes = 16 << 20, ReserveBytes = 0 });
        for (int batch = 0; batch < 20; batch++)
            Fill(store, model, batch, 100);
        long full = disk.ReadFile("store.db").Length;
        using (store.BeginRead())
        {
            Delete(store, model);
            Idle(store);
        }
        for (int round = 0; round < 3; round++)
        {
            store.ShrinkAgain();
            store.Checkpoint();
            Idle(store);
        }
        Assert.True(disk.ReadFile("store.db").Length < full / 5, $"{disk.ReadFile("store.db").Length} of {full} bytes are left");
        Assert.Empty(store.Check().Defects);
    }

    [Long]
    [Fact]
    public void An_idle_store_releases_its_surplus_pages_and_writes_less_than_twice_its_size()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { PageSizeBytes = 1024, CacheBytes = 16 << 20, ReserveBytes = 0 });
        PutOver(store, rounds: 6);
        Assert.True(store.FileBytes > 3 * store.UsedBytes / 2, $"{store.FileBytes} bytes for {store.UsedBytes} in use are no load");
        long before = disk.BytesWritten;
        Assert.True(store.IdleShrinker.ReleaseSurplusPages());
        Assert.True(disk.ReadFile("store.db").Length < 13 * store.UsedBytes / 10, $"{store.FileBytes} bytes for {store.UsedBytes} in use");
        // The writes are the load's remaining dirty pages, plus the moved pages.
        long written = disk.BytesWritten - before;
        Assert.True(written < 2 * store.UsedBytes, $"{written} bytes written for {store.UsedBytes} in use");
        before = disk.BytesWritten;
        Assert.True(store.IdleShrinker.ReleaseSurplusPages());
        Assert.Equal(before, disk.BytesWritten);
        AssertHasNewest(store, 6);
    }

    [Long]
    [Fact]
    public void A_background_thread_shrinks_an_idle_store_without_further_calls()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var options = new MvccOptions
        {
            PageSizeBytes = 1024,
            CacheBytes = 16 << 20,
            ReserveBytes = 0,
            WritesAhead = true,
            IdleBeforeShrinkMilliseconds = 10,
        };
        using MvccStore store = MvccStore.Open(disk.Root, options);
        for (int rounds = 6; rounds < 9; rounds++)
        {
            PutOver(store, rounds);
            Assert.True(SpinWait.SpinUntil(() => store.TreeStore.Shrinker.SurplusPageCount == 0, TimeSpan.FromMinutes(3)), "nothing was given back");
            AssertHasNewest(store, rounds);
        }
    }

    [Fact]
    public void Shrinking_gives_up_while_a_reader_pins_pages_and_succeeds_after_the_reader_ends()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { PageSizeBytes = 1024, CacheBytes = 16 << 20, ReserveBytes = 0 });
        PutOver(store, rounds: 3);
        using (store.BeginRead())
        {
            PutOver(store, rounds: 4);
            Assert.False(store.IdleShrinker.ReleaseSurplusPages());
        }
        Assert.True(store.IdleShrinker.ReleaseSurplusPages());
        AssertHasNewest(store, 4);
    }

    [Fact]
    public void Large_values_do_not_move_under_load_and_an_interrupted_round_finishes_when_idle()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var options = new MvccOptions { PageSizeBytes = 1024, ReserveBytes = 0, WritesAhead = true, IdleBeforeShrinkMilliseconds = Timeout.Infinite };
        using MvccStore store = MvccStore.Open(disk.Root, options);
        PutLarge(store, keys: 400);
        PutLarge(store, keys: 200);
        Idle(store);
        Assert.True(store.ShrinkStep(8));
        (long fileBytes, long made) = (store.FileBytes, store.TreeStore.Shrinker.PagesCreated);

        PutLarge(store, keys: 2);
        Idle(store);
        store.Checkpoint();
        long written = disk.BytesWritten;
        // The pages of large values count as load, although such puts replace few tree pages.
        Assert.True(store.IdleShrinker.ReleaseSurplusPages(pagesCreatedMax: made + 30));
        Assert.Equal(written, disk.BytesWritten);
        Assert.InRange(store.FileBytes, fileBytes * 9 / 10, fileBytes);

        Assert.True(store.IdleShrinker.ReleaseSurplusPages(store.TreeStore.Shrinker.PagesCreated));
        Assert.InRange(store.FileBytes, store.UsedBytes, store.UsedBytes * 12 / 10);
        Assert.Empty(store.Check().Defects);
    }

    [Theory]
    [InlineData(400, 20_000)]
    [InlineData(8000, 1000)]
    public void A_shrink_slice_reads_little_regardless_of_value_size_and_leaf_count(int keys, int valueBytes)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        var options = new MvccOptions { PageSizeBytes = 1024, ReserveBytes = 0 };
        using (MvccStore filled = MvccStore.Open(disk.Root, options))
        {
            PutLarge(filled, keys, valueBytes);
            PutLarge(filled, keys / 4, valueBytes);
            while (filled.CompactStep())
            {
            }
            filled.Checkpoint();
        }
        using MvccStore store = MvccStore.Open(disk.Root, options);
        long fileBytes = store.FileBytes;
        for (int round = 0; round < 3; round++)
        {
            for (bool goesOn = true; goesOn;)
            {
                long before = disk.Reads;
                goesOn = store.ShrinkStep(16);
                Assert.InRange(disk.Reads - before, 0, 48);
            }
            store.Checkpoint();
        }
        Assert.InRange(store.FileBytes, store.UsedBytes, fileBytes * 9 / 10);
        Assert.Empty(store.Check().Defects);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void KeepHeadroom_and_Check_can_run_between_two_slices(bool checks)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions());
        var waiter = new Thread(
            checks ? () => store.TreeStore.EndRead(store.TreeStore.BeginIntegrityCheckRead(out _, out _, out _)) : () => store.KeepHeadroom());
        TimeSpan timeout = TimeSpan.FromMinutes(1);
        using (store.BeginUnthrottledWrite())
        {
            waiter.Start();
            Assert.True(SpinWait.SpinUntil(() => waiter.ThreadState == ThreadState.WaitSleepJoin, timeout));
        }
        store.TreeStore.YieldToWriteLockWaiter();
        bool hasPassed;
        using (store.BeginUnthrottledWrite())
            hasPassed = waiter.Join(timeout);
        waiter.Join();
        Assert.True(hasPassed);
    }

    private static void PutLarge(MvccStore store, int keys, int valueBytes = 20_000)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        for (int key = 0; key < keys; key++)
            batch.Put([(byte)(key >> 8), (byte)key], PackedStores.Value(key, valueBytes));
        batch.Compact(batch.Revision);
        batch.Commit(store.Applied);
    }

    // Each round replaces the leaves of all keys, and is checkpointed.
    private static void PutOver(MvccStore store, int rounds)
    {
        for (int round = 1; round <= rounds; round++)
        {
            using (MvccWriteTransaction batch = store.BeginWrite())
            {
                batch.RaiseFormat(MvccStore.NewestFormat);
                for (int key = 0; key < 5000; key++)
                    batch.Put([(byte)(key >> 8), (byte)key, 1], [.. Enumerable.Repeat((byte)round, 100)]);
                batch.Compact(batch.Revision);
                batch.Commit(store.Applied);
            }
            while (store.CompactionPending)
                store.Tidy(1000);
            store.Checkpoint();
        }
        store.Tidy();
    }

    private static void AssertHasNewest(MvccStore store, int round)
    {
        Assert.Empty(store.Check().Defects);
        using MvccReadTransaction view = store.BeginRead();
        RangeResult all = view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] });
        Assert.Equal(5000, all.Items.Count);
        Assert.All(all.Items, item => Assert.Equal(round, item.Value.Span[99]));
    }

    // Runs the maintenance that a host does between batches.
    private static void Idle(MvccStore store)
    {
        int steps = 0;
        while (store.Tidy(20) || store.CheckpointDue)
        {
            Assert.True(++steps < 1000, "the work does not end");
            if (store.CheckpointDue)
                store.Checkpoint();
        }
    }

    private static void Fill(MvccStore store, VersionModel model, int batch, int valueBytes)
    {
        using MvccWriteTransaction transaction = store.BeginWrite();
        for (int i = 0; i < 50; i++)
        {
            transaction.BeginCommand();
            int order = 0;
            byte[] key = [(byte)(i * 5), (byte)batch];
            byte[] value = new byte[valueBytes];
            value.AsSpan().Fill((byte)i);
            model.Put(key, value, 0, ref order);
            transaction.Put(key, value);
        }
        transaction.Commit(new StorePosition(1, batch + 1));
        store.Checkpoint();
    }

    private static void Delete(MvccStore store, VersionModel model)
    {
        using MvccWriteTransaction transaction = store.BeginWrite();
        int order = 0;
        var range = new RangeQuery { Key = new byte[] { 1 }, RangeEnd = new byte[] { 225 } };
        model.Delete(range, ref order);
        transaction.DeleteRange(range.Key, range.RangeEnd);
        transaction.BeginCommand();
        order = 0;
        model.Put([250], [1], 0, ref order);
        transaction.Put([250], [1]);
        Assert.Equal(RevisionStatus.Ok, transaction.Compact(transaction.Revision));
        transaction.Commit(new StorePosition(1, 100));
    }
}
