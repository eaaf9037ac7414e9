using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Trees;

/// <summary>
/// Tests that the cache's reported native memory, including the page table, stays within the budget. This holds for any store size and batch size,
/// and however long a view or cursor stays open.
/// </summary>
public class MemoryBudgetTests
{
    private const long BudgetBytes = 2 << 20;
    private const int Keys = 40_000;           // with their values, about six times the budget
    private const int ValueBytes = 250;
    private const int Rounds = 120;
    private const int ChangesPerRound = 150;
    private const int Accesses = 100;

    [Long]
    [Fact]
    public void Under_random_load_on_a_store_several_times_the_budget_memory_stays_within_it()
    {
        var random = new SplittableRandom(1);
        using BTreeStore store = Load(random);
        for (int round = 0; round < Rounds; round++)
        {
            Change(store, random);
            Read(store, random, 200);
            if (store.TreeStore.Cache.DirtyPages.DirtyBytes > BudgetBytes / 2)
                store.Checkpoint();
            AssertWithin(store);
        }
        Assert.True(store.FileBytes > 5 * BudgetBytes, $"{store.FileBytes} bytes");
        Assert.Empty(new StoreIntegrityChecker(store.TreeStore).Run().Defects);
        AssertWithin(store);
    }

    [Long]
    [Fact]
    public void The_versioned_store_stays_within_its_budget_while_it_is_swept_shrunk_hashed_and_checked()
    {
        var random = new SplittableRandom(2);
        var options = new MvccOptions { CacheBytes = BudgetBytes };
        using MvccStore store = MvccStore.Open(new SimulatedDisk(random.Fork("disk")).Root, options);
        for (int round = 0; round < Rounds; round++)
        {
            using (MvccWriteTransaction batch = store.BeginWrite())
            {
                for (int i = 0; i < ChangesPerRound; i++)
                {
                    batch.BeginCommand();
                    batch.Put(Key(random.Next(Keys / 4)), Value(random.Next(1000)));
                    Assert.True(store.MemoryBytes <= BudgetBytes, $"{store.MemoryBytes} bytes");
                }
                if (round % 20 == 19)
                    batch.Compact(batch.Revision - 500);
                batch.Commit(new StorePosition(1, round + 1));
            }
            while (store.TidyDue && store.Tidy())
                Assert.True(store.MemoryBytes <= BudgetBytes, $"{store.MemoryBytes} bytes");
            if (store.CheckpointDue)
                store.Checkpoint();
        }
        using (MvccReadTransaction view = store.BeginRead())
        {
            Assert.Equal(RevisionStatus.Ok, view.TryHash(0, out _));
            Assert.Equal(RevisionStatus.Ok, view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] }).Status);
            Assert.True(store.MemoryBytes <= BudgetBytes, $"{store.MemoryBytes} bytes");
        }
        Assert.Empty(store.Check().Defects);
        Assert.True(store.MemoryBytes <= BudgetBytes, $"{store.MemoryBytes} bytes");
    }

    [Long]
    [Fact]
    public void An_idle_cursor_pins_only_its_own_page()
    {
        var random = new SplittableRandom(3);
        using BTreeStore store = Load(random);
        using BTreeReadTransaction view = store.BeginRead();
        BTreeCursor first = view.Cursor();
        BTreeCursor second = view.Cursor();
        Assert.True(first.SeekAtLeast(Key(1000)));
        Assert.True(second.SeekAtLeast(Key(30_000)));
        ReadOnlySpan<byte> standing = second.Value;
        byte[] before = standing.ToArray();
        for (int round = 0; round < 20; round++)
        {
            Read(store, random, 1000);
            Change(store, random);
            store.Checkpoint();
            AssertWithin(store);
            Assert.True(standing.SequenceEqual(before));
        }
        // The cursor's page may have been evicted, and is then read again.
        Assert.True(first.Key.SequenceEqual(Key(1000)));
        Assert.True(second.Value.SequenceEqual(before));
        Assert.True(view.TryGet(Key(5), new byte[ValueBytes], out _));
        Assert.True(first.Key.SequenceEqual(Key(1000)));
        Assert.True(first.MoveNext());
        Assert.True(first.Key.SequenceEqual(Key(1001)));
    }

    [Long]
    [Fact]
    public void Views_open_across_many_checkpoints_keep_their_snapshots_and_pin_no_memory()
    {
        for (ulong seed = 1; seed <= 3; seed++)
        {
            var random = new SplittableRandom(seed);
            var scenario = new BTreeScenario(random);
            using BTreeStore store = BTreeStore.Open(new SimulatedDisk(random.Fork("disk")).Root, 1024, 1);
            long budget = 256 * 1024;    // the minimum
            List<(BTreeReadTransaction View, SortedDictionary<byte[], byte[]> Model)> views = [];
            for (int round = 0; round < 80; round++)
            {
                using (BTreeWriteTransaction transaction = store.BeginWrite())
                {
                    for (int i = 0; i < 80; i++)
                        scenario.Change(transaction, deletes: round % 20 > 17);
                    transaction.Commit();
                }
                if (random.Chance(0.4))
                    store.Checkpoint();
                if (random.Chance(0.3))
                    store.ShrinkStep(10);
                if (views.Count < 4 && random.Chance(0.2))
                    views.Add((store.BeginRead(), scenario.Copy()));
                int checkedOne = random.Next(8);
                if (checkedOne < views.Count)
                {
                    Assert.True(Holds(views[checkedOne].View, views[checkedOne].Model), $"seed {seed}, round {round}");
                    if (random.Chance(0.3))
                    {
                        views[checkedOne].View.Dispose();
                        views.RemoveAt(checkedOne);
                    }
                }
                Assert.True(
                    store.TreeStore.Cache.AllocatedBytes <= budget, $"{store.TreeStore.Cache.AllocatedBytes} bytes, seed {seed}, round {round}");
                Assert.True(BTreeCrashImageTests.Holds(store, scenario.Model), $"seed {seed}, round {round}");
            }
            views.ForEach(view => view.View.Dispose());
            Assert.Empty(new StoreIntegrityChecker(store.TreeStore).Run().Defects);
        }
    }

    [Fact]
    public void An_access_that_exceeds_the_cache_fails_and_the_next_access_succeeds()
    {
        var random = new SplittableRandom(4);
        using BTreeStore store = Load(random);
        PageReader reader = store.TreeStore.BeginRead(out _);
        reader.Pin();
        Assert.Throws<StorageBusyException>(() => ReadPages(store, reader, (int)(2 * BudgetBytes / store.TreeStore.PageSizeBytes)));
        AssertWithin(store);
        Read(store, random, 500);
        Change(store, random);
        store.Checkpoint();
        AssertWithin(store);
        store.TreeStore.EndRead(reader);
    }

    [Fact]
    public void An_access_waits_while_an_older_access_pins_all_memory()
    {
        var random = new SplittableRandom(5);
        using BTreeStore store = Load(random);
        PageReader older = store.TreeStore.BeginRead(out _);
        older.Pin();
        ReadPages(store, older, 10);
        int accesses = 0;
        Exception? failure = null;
        var younger = new Thread(() => failure = Record.Exception(() =>
        {
            PageReader reader = store.TreeStore.BeginRead(out _);
            for (; accesses < Accesses; Volatile.Write(ref accesses, accesses + 1))
            {
                reader.Pin();
                ReadPages(store, reader, 20, from: 20 * (accesses + 1));
                reader.Unpin();
            }
            store.TreeStore.EndRead(reader);
        }));
        younger.Start();
        // The younger access reads until memory runs out, and then blocks until this access ends.
        Assert.True(SpinWait.SpinUntil(() => younger.ThreadState.HasFlag(ThreadState.WaitSleepJoin), TimeSpan.FromMinutes(2)));
        AssertWithin(store);
        Assert.InRange(Volatile.Read(ref accesses), 0, Accesses / 2);
        older.Unpin();
        Assert.True(younger.Join(TimeSpan.FromMinutes(2)));
        Assert.Null(failure);
        Assert.Equal(Accesses, accesses);
        AssertWithin(store);
        store.TreeStore.EndRead(older);
    }

    // No evicted frame can be reused until the last of them has ended.
    [Fact]
    public void Accesses_that_began_together_and_exceed_the_cache_only_together_all_succeed()
    {
        const int Readers = 60, PagesEach = 30;
        using BTreeStore store = Load(new SplittableRandom(6));
        using Barrier allPinned = new(Readers);
        var failures = new Exception?[Readers];
        Thread[] threads = [.. Enumerable.Range(0, Readers).Select(number => new Thread(() =>
        {
            PageReader reader = store.TreeStore.BeginRead(out _);
            reader.Pin();
            allPinned.SignalAndWait();
            failures[number] = Record.Exception(() => ReadPages(store, reader, PagesEach, from: number * PagesEach));
            store.TreeStore.EndRead(reader);
        }))];

        Array.ForEach(threads, static thread => thread.Start());

        Assert.All(threads, static thread => Assert.True(thread.Join(TimeSpan.FromMinutes(2))));
        Assert.All(failures, Assert.Null);
        AssertWithin(store);
    }

    // Leaves of the tree, one after another, within the reader's access.
    private static void ReadPages(BTreeStore store, PageReader reader, int count, int from = 0)
    {
        CommittedTreeState state = store.TreeStore.CurrentState;
        NodePage branch = reader.GetPage(state.Trees[BTreeStore.TreeId].Root);
        int left = count;
        for (int i = 0, seen = 0; i < branch.CellCount && left > 0; i++)
        {
            NodePage lower = reader.GetPage(branch.Child(i));
            Assert.Equal(1, lower.Level);
            for (int j = 0; j < lower.CellCount && left > 0; j++)
            {
                if (seen++ < from)
                    continue;
                reader.GetPage(lower.Child(j));
                left--;
            }
        }
        Assert.Equal(0, left);
    }

    private static BTreeStore Load(SplittableRandom random)
    {
        BTreeStore store = BTreeStore.Open(new SimulatedDisk(random.Fork("disk")).Root, 4096, BudgetBytes);
        using (BTreeWriteTransaction transaction = store.BeginWrite())
        {
            for (int key = 0; key < Keys; key++)
                transaction.Put(Key(key), Value(key));
            AssertWithin(store);
            transaction.Commit();
        }
        store.Checkpoint();
        AssertWithin(store);
        return store;
    }

    private static void Change(BTreeStore store, SplittableRandom random)
    {
        using BTreeWriteTransaction transaction = store.BeginWrite();
        for (int i = 0; i < ChangesPerRound; i++)
        {
            transaction.Put(Key(random.Next(Keys)), Value(random.Next(1000)));
            AssertWithin(store);
        }
        transaction.Commit();
    }

    private static void Read(BTreeStore store, SplittableRandom random, int count)
    {
        using BTreeReadTransaction view = store.BeginRead();
        for (int i = 0; i < count; i++)
        {
            Assert.True(view.TryGet(Key(random.Next(Keys)), new byte[ValueBytes], out _));
            AssertWithin(store);
        }
    }

    private static bool Holds(BTreeReadTransaction view, SortedDictionary<byte[], byte[]> model)
    {
        BTreeCursor cursor = view.Cursor();
        bool found = cursor.SeekFirst();
        foreach ((byte[] key, byte[] value) in model)
        {
            if (!found || !cursor.Key.SequenceEqual(key) || !cursor.Value.SequenceEqual(value))
                return false;
            found = cursor.MoveNext();
        }
        return !found;
    }

    private static void AssertWithin(BTreeStore store)
        => Assert.True(store.TreeStore.Cache.AllocatedBytes <= BudgetBytes, $"{store.TreeStore.Cache.AllocatedBytes} bytes");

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
