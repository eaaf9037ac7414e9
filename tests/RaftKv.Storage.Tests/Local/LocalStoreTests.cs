using System.Runtime.CompilerServices;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Tests.Wal;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>The calls of a local store, their limits, and their use from several threads.</summary>
public sealed class LocalStoreTests
{
    [Fact]
    public void Texts_are_put_listed_and_deleted()
    {
        using LocalStore store = Open(NewDisk());
        Assert.Equal([2, 3, 4], new[] { store.Put("a/1", "é"), store.Put("a/2", "x"u8), store.Put("b"u8, ""u8) });
        Assert.Equal(("é", 2), (store.Get("a/1")!.ValueText, store.Get("a/1")!.ModRevision));
        Assert.Equal(["a/2", "a/1"], Keys(store.List("a/", descending: true)));
        Assert.Equal(["a/2", "b"], Keys(store.Range("a/2", "")));
        foreach (LocalEntry entry in store.List("a/"))
            Assert.True(store.Delete(entry.KeyText));
        Assert.False(store.Delete("a/1"));
        Assert.Equal(6, store.Revision);
    }

    [Fact]
    public void The_key_and_value_of_an_entry_are_accepted_beside_arrays_spans_and_texts()
    {
        using LocalStore store = Open(NewDisk());
        byte[] array = [(byte)'a'];
        store.Put(array, array);
        LocalEntry entry = store.Get(array)!;
        Assert.True(store.Delete(entry.Key));
        Assert.False(store.Delete(array));
        store.Put(entry.Key, entry.Value);
        store.Put(entry.Key, array);
        store.Put("b"u8, entry.Value);
        long revision = store.Put(array, entry.Value);
        Assert.True(store.TryCommit(new LocalBatch().Require(entry.Key, revision).Put("c", entry.Value).Delete(entry.Key), out _));
        Assert.Null(store.Get(entry.Key));
        Assert.Equal(["b=a", "c=a"], store.List("").Select(found => $"{found.KeyText}={found.ValueText}"));
        Assert.Equal((2, 1), (store.Count(""), store.Count("a", "c")));
    }

    [Fact]
    public void Invalid_input_is_rejected_and_changes_nothing()
    {
        using LocalStore store = Open(NewDisk());
        LocalBatch batch = new LocalBatch().Put(new byte[MvccStore.KeyBytesMax], "longest"u8);
        Assert.Throws<ArgumentException>("key", () => batch.Put(new byte[MvccStore.KeyBytesMax + 1], "x"u8));
        Assert.Throws<ArgumentException>("value", () => batch.Put("a", GC.AllocateUninitializedArray<byte>(LocalBatch.BytesMax)));
        Assert.Throws<ArgumentException>("prefix", () => batch.DeletePrefix(""));
        Assert.Throws<ArgumentException>("key", () => store.Put("", "x"));
        Assert.Throws<ArgumentException>("key", () => store.Put("\ud800", "x"));
        Assert.Throws<ArgumentException>("key", () => store.Get(""));
        Assert.Throws<ArgumentNullException>("value", () => store.Put("a", (string)null!));
        Assert.Throws<ArgumentException>("batch", () => store.Commit(new LocalBatch().Require("a", 0).Put("a", "x")));
        Assert.Throws<ArgumentOutOfRangeException>("revision", () => store.OpenSnapshot(0));
        Assert.Throws<ArgumentOutOfRangeException>("revision", () => store.OpenSnapshot(2));
        Assert.Equal(2, store.Commit(batch));
        Assert.Equal("longest", Assert.Single(store.List("")).ValueText);
        Assert.Single(store.Range([], new byte[4 * MvccStore.KeyBytesMax], descending: true));
    }

    [Fact]
    public void A_value_is_copied_into_a_buffer_that_is_large_enough()
    {
        using LocalStore store = Open(NewDisk());
        store.Put("a", Value(1, 300_000));
        using LocalSnapshot snapshot = store.OpenSnapshot();
        byte[] buffer = new byte[300_001];
        Assert.True(snapshot.TryGetValue("a"u8, buffer, out int length));
        Assert.Equal(Value(1, 300_000), buffer[..length]);
        Assert.False(snapshot.TryGetValue("b"u8, buffer, out _));
        Assert.Throws<ArgumentException>("destination", () => snapshot.TryGetValue("a"u8, new byte[10], out _));
    }

    [Fact]
    public void A_snapshot_outlives_the_history_of_its_revision()
    {
        using LocalStore store = Open(NewDisk());
        long first = store.Put("a", "first");
        store.Put("a", "second");
        using LocalSnapshot snapshot = store.OpenSnapshot(first);
        for (int i = 0; i < 200; i++)
            store.Put("a", Value(i));
        Assert.Equal("first", snapshot.Get("a")!.ValueText);
        Assert.InRange(store.Revision - store.OldestRevision, 40, 70);
        Assert.Contains("HistoryBytesMax", Assert.Throws<ArgumentOutOfRangeException>(() => store.OpenSnapshot(first)).Message);
    }

    [Fact]
    public void Disposing_the_store_ends_its_snapshots_and_enumerations()
    {
        SimulatedDisk disk = NewDisk();
        LocalStore store = Open(disk);
        store.Commit(new LocalBatch().Put("a", "1").Put("b", "2"));
        LocalSnapshot snapshot = store.OpenSnapshot();
        using IEnumerator<LocalEntry> entries = store.List("").GetEnumerator();
        Assert.True(entries.MoveNext());
        store.Dispose();
        store.Dispose();
        Assert.Equal("1", entries.Current.ValueText);
        Assert.All<Action>(
            [
                () => entries.MoveNext(), () => snapshot.Get("a"), () => store.Get("a"), () => store.Put("a", "2"), () => store.OpenSnapshot(),
                () => Keys(store.List("")), () => _ = store.Revision,
            ],
            call => Assert.Throws<ObjectDisposedException>(call));
        snapshot.Dispose();
        Assert.Equal(0, store.Engine.TreeStore.PageManager.Readers.CountTakenSlots());
        using LocalStore reopened = Open(disk);
        Assert.Equal(2, reopened.Revision);
    }

    [Fact]
    public void A_forgotten_snapshot_is_released_by_the_garbage_collector()
    {
        using LocalStore store = Open(NewDisk());
        store.Put("a", "1");
        Forget(store);
        GC.Collect();
        GC.WaitForPendingFinalizers();
        Assert.Empty(store.Engine.TreeStore.PageManager.Readers.ListSnapshots());

        [MethodImpl(MethodImplOptions.NoInlining)]
        static void Forget(LocalStore store)
        {
            LocalSnapshot snapshot = store.OpenSnapshot();
            Assert.True(store.List("").GetEnumerator().MoveNext());
            Assert.NotEmpty(store.Engine.TreeStore.PageManager.Readers.ListSnapshots());
            GC.KeepAlive(snapshot);
        }
    }

    [Fact]
    public async Task Commits_that_arrive_during_a_flush_share_the_next_and_are_invisible_until_then()
    {
        SimulatedDisk disk = NewDisk();
        using ManualResetEventSlim hangs = new(), goOn = new();
        HangingDirectory directory = new(disk.Root, hangs, goOn);
        using LocalStore store = LocalStore.OpenIn(directory, Options());
        store.Put("prepare", "the log");
        long flushes = disk.Flushes;
        directory.Hang = true;
        List<Task<long>> puts = [OnThread(() => store.Put("first", "x"))];
        try
        {
            Assert.True(hangs.Wait(WaitLimit));
            puts.AddRange(Enumerable.Range(0, 5).Select(i => OnThread(() => store.Put($"{i}", "x"))));
            WaitUntil(() => store.Queue.WaitingCount == 5);
            Assert.Equal(["prepare"], Keys(store.List("")));
        }
        finally
        {
            goOn.Set();
        }
        Assert.Equal([3, 4, 5, 6, 7, 8], (await Task.WhenAll(puts)).Order());
        Assert.Equal(2, disk.Flushes - flushes);
    }

    [Fact]
    public async Task A_batch_that_does_not_fit_the_disk_does_not_fail_the_others_of_its_group()
    {
        SimulatedDisk disk = NewDisk();
        using ManualResetEventSlim hangs = new(), goOn = new();
        HangingDirectory directory = new(disk.Root, hangs, goOn);
        using LocalStore store = LocalStore.OpenIn(directory, Options());
        store.Put("prepare", "the log");
        disk.CapacityBytes = disk.UsedBytes + (256 << 10);
        directory.Hang = true;
        List<Task<long>> puts = [OnThread(() => store.Put("first", "x"))];
        try
        {
            Assert.True(hangs.Wait(WaitLimit));
            puts.AddRange([OnThread(() => store.Put("small", "x")), OnThread(() => store.Put("large", Value(1, 1 << 20)))]);
            WaitUntil(() => store.Queue.WaitingCount == 2);
        }
        finally
        {
            goOn.Set();
        }
        Assert.Equal(new long[] { 3, 4 }, await Task.WhenAll(puts[..2]));
        await Assert.ThrowsAsync<StorageFullException>(() => puts[2]);
        Assert.Equal(["first", "prepare", "small"], Keys(store.List("")));
    }

    [Fact]
    public async Task Concurrent_conditional_commits_lose_no_update_although_the_store_is_disposed_meanwhile()
    {
        SimulatedDisk disk = NewDisk();
        LocalStore store = LocalStore.OpenIn(disk.Root, Options(runsInline: false));
        store.Commit(new LocalBatch().Put("a", [0, 0, 0, 0]).Put("b", [0, 0, 0, 0]));
        Task<int>[] writers = [.. Enumerable.Range(0, 3).Select(_ => OnThread(() => IncrementUntilDisposed(store)))];
        WaitUntil(() => store.Revision > 500 || writers.Any(writer => writer.IsCompleted));
        store.Dispose();
        int increments = (await Task.WhenAll(writers)).Sum();
        disk.Crash();
        using LocalStore reopened = Open(disk);
        Assert.Equal(increments, BitConverter.ToInt32(reopened.Get("a")!.Value.Span));
    }

    private static int IncrementUntilDisposed(LocalStore store)
    {
        int increments = 0;
        try
        {
            while (increments < 100_000)
            {
                LocalEntry[] both = [.. store.List("")];
                Assert.Equal(both[0].Value.ToArray(), both[1].Value.ToArray());
                byte[] next = [.. BitConverter.GetBytes(BitConverter.ToInt32(both[0].Value.Span) + 1), .. new byte[200]];
                increments += store.TryCommit(new LocalBatch().Require("a", both[0].ModRevision).Put("a", next).Put("b", next), out _) ? 1 : 0;
            }
            return increments;
        }
        catch (ObjectDisposedException)
        {
            return increments;
        }
    }
}
