using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>A local store with little data takes little space, whatever it held before.</summary>
public sealed class LocalStoreSizeTests
{
    private static readonly LocalStoreOptions Defaults = new() { RunsInline = true };

    [Fact]
    public void A_store_with_one_key_is_small_and_deletes_it_after_the_disk_has_filled()
    {
        SimulatedDisk disk = NewDisk();
        for (int life = 0; life < 10; life++)
        {
            using (LocalStore store = LocalStore.OpenIn(disk.Root, Defaults))
            {
                store.Put("a", "1");
                Assert.InRange(disk.UsedBytes, 0, 4 << 20);
            }
            Assert.InRange(disk.UsedBytes, 0, 1 << 20);
        }
        disk.CapacityBytes = disk.UsedBytes;
        using LocalStore reopened = LocalStore.OpenIn(disk.Root, Defaults);
        Assert.True(reopened.Delete("a"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_clean_close_keeps_neither_the_log_nor_the_deleted_values_of_large_commits(bool deletes)
    {
        SimulatedDisk disk = NewDisk();
        using (LocalStore store = Open(disk))
        {
            for (int i = 0; i < 5; i++)
                store.Put($"{i}", Value(i, 1 << 20));
            for (int i = 0; i < 5 && deletes; i++)
                store.Delete($"{i}");
        }
        Assert.Equal([64 << 10, 64 << 10], Segments(disk).Select(name => disk.ReadFile(name).Length));
        Assert.InRange(disk.UsedBytes, 0, deletes ? 1 << 20 : 12 << 20);
        using LocalStore reopened = Open(disk);
        Assert.Equal(deletes ? 0 : 5, Keys(reopened.List("")).Length);
    }

    [Fact]
    public void A_closed_store_deletes_more_keys_than_its_log_holds_although_others_take_all_free_space()
    {
        SimulatedDisk disk = NewDisk();
        byte[][] keys = [.. Enumerable.Range(0, 1000).Select(i => Value(i))];
        using (LocalStore store = LocalStore.OpenIn(disk.Root, Defaults))
            store.Commit(keys.Aggregate(new LocalBatch(), (batch, key) => batch.Put(key, [])));
        disk.CapacityBytes = disk.UsedBytes;
        using LocalStore reopened = LocalStore.OpenIn(disk.Root, Defaults);
        Assert.Throws<StorageFullException>(() => reopened.Commit(Deleting(keys[..300])));
        foreach (byte[][] some in keys.Chunk(10))
        {
            disk.CapacityBytes = disk.UsedBytes;
            reopened.Commit(Deleting(some));
        }
        Assert.Empty(reopened.List(""));
    }

    [Fact]
    public void The_changes_of_a_large_last_deletion_are_swept_without_a_new_revision()
    {
        using LocalStore store = Open(NewDisk());
        store.Commit(Enumerable.Range(0, 5000).Aggregate(new LocalBatch(), (batch, i) => batch.Put($"key/{i:D40}", "x")));
        long revision = store.Commit(new LocalBatch().DeletePrefix("key/").Put("left", "1"));
        while (store.Engine.Tidy())
            continue;
        Assert.InRange(store.Engine.UsedBytes, 0, 64 << 10);
        Assert.Equal((revision, revision), (store.OldestRevision, store.Revision));
        store.Commit(new LocalBatch().Put($"key/{1:D40}", "again").Delete("left"));
        using LocalSnapshot oldest = store.OpenSnapshot(revision);
        Assert.Equal(["left"], Keys(oldest.List("")));
    }

    [Fact]
    public void Changes_that_an_earlier_release_kept_at_the_compacted_revision_are_swept()
    {
        SimulatedDisk disk = NewDisk();
        using (LocalStore killed = Open(disk))
        {
            killed.Commit(Enumerable.Range(0, 2000).Aggregate(new LocalBatch(), (batch, i) => batch.Put($"key/{i:D40}", "x")));
            killed.Commit(new LocalBatch().DeletePrefix("key/"));
            killed.Engine.Checkpoint();
            disk.Kill();
        }
        using (MvccStore released = MvccStore.Open(disk.Root, new MvccOptions()))
        {
            while (released.Tidy())
                continue;
            released.Checkpoint();
            Assert.True(released.UsedBytes > 128 << 10);
        }
        Open(disk).Dispose();
        using LocalStore store = Open(disk);
        Assert.InRange(store.Engine.UsedBytes, 0, 64 << 10);
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_full_disk_that_is_drained_as_the_manual_shows_accepts_the_next_put(bool triesInsideLoopFirst)
    {
        SimulatedDisk disk = NewDisk();
        disk.CapacityBytes = 16 << 20;
        using LocalStore store = LocalStore.OpenIn(disk.Root, Options(historyBytesMax: 16 << 20, checkpointBytes: 1 << 20));
        Fill(store);
        if (triesInsideLoopFirst)
            Assert.Throws<StorageFullException>(() => store.List("").All(entry => store.Delete(entry.KeyText)));
        while (store.List("").Take(100).ToList() is [_, ..] entries)
            store.Commit(Deleting(entries.Select(entry => entry.Key.ToArray())));
        store.Put("small", Value(1, 200));
        store.Put("large", Value(1, 3 << 20));
        Assert.Equal(["large", "small"], Keys(store.List("")));
    }

    [Long]
    [Fact]
    public void Scattered_deletions_on_a_full_disk_leave_pages_for_a_checkpoint()
    {
        SimulatedDisk disk = NewDisk();
        disk.CapacityBytes = 12 << 20;
        using LocalStore store = LocalStore.OpenIn(disk.Root, Options(historyBytesMax: 16 << 20, checkpointBytes: 1 << 20));
        Fill(store);
        long count = store.Count("");
        for (int i = 0; i < 2000; i++)
        {
            Assert.True(store.Delete($"{i * 7919 % count:D8}"));
            Assert.True(store.Engine.TreeStore.SpaceAllocator.AvailablePageCount > 32);
        }
    }

    [Long]
    [Fact]
    public void An_idle_store_shrinks_a_log_that_is_larger_than_its_data()
    {
        SimulatedDisk disk = NewDisk();
        using LocalStore store = LocalStore.OpenIn(disk.Root, new LocalStoreOptions { HistoryBytesMax = 0 });
        store.Put("a", Value(1, 5 << 20));
        store.Put("a", "small");
        WaitUntil(() => disk.UsedBytes < 2 << 20);
        Assert.Equal(4, store.Put("b", ""));
    }

    private static void Fill(LocalStore store) => Assert.Throws<StorageFullException>(() =>
    {
        for (int first = 0; first < 100_000; first += 100)
            store.Commit(Enumerable.Range(first, 100).Aggregate(new LocalBatch(), (batch, i) => batch.Put($"{i:D8}", Value(i, 200))));
    });

    private static LocalBatch Deleting(IEnumerable<byte[]> keys) => keys.Aggregate(new LocalBatch(), (batch, key) => batch.Delete(key));
}
