using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Ranges that return a few of many pairs, and count all of them.</summary>
public class LimitedRangeTests
{
    private static readonly byte[] Zero = [0];

    [Theory]
    [InlineData(0)]
    [InlineData(60, Traits = ["Category", "Long"])]
    [InlineData(int.MaxValue, Traits = ["Category", "Long"])]
    public void A_count_at_a_past_revision_equals_the_number_of_keys_at_that_revision(int raisesFormatAt)
    {
        var random = new SplittableRandom((ulong)raisesFormatAt);
        using MvccStore store = MvccStore.Open(new SimulatedDisk(random.Fork("disk")).Root, new MvccOptions { PageSizeBytes = 1024 });
        var scenario = new MvccScenario(random.Fork("scenario"), 150, 300) { RaisesFormatAt = raisesFormatAt };
        // Every run continues past the 60th batch, where one case raises the format.
        for (int step = 0; step < 60 + Seeds.QuickRounds(140); step++)
        {
            scenario.Batch(store);
            store.CompactStep(10);
            using MvccReadTransaction view = store.BeginRead();
            for (long revision = Math.Max(view.CompactedRevision, view.Revision - 12); revision < view.Revision; revision++)
            {
                RangeQuery whole = step % 2 == 0 ? scenario.Range(revision) : new RangeQuery { Key = Zero, RangeEnd = Zero, Revision = revision };
                var count = new RangeQuery { Key = whole.Key, RangeEnd = whole.RangeEnd, Revision = revision, CountOnly = true };
                Assert.Equal(view.Range(whole).Items.Count, view.Range(count).Count);
            }
        }
    }

    [Fact]
    public void A_limited_read_at_a_recent_revision_does_not_scan_the_rest_of_the_range()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { CacheBytes = 1 << 20 });
        Put(store, Enumerable.Range(0, 20_000));
        long revision = store.Revision;
        Put(store, [5, 19_999, 20_000]);

        using MvccReadTransaction view = store.BeginRead();
        long before = disk.Reads;
        RangeResult page = view.Range(new RangeQuery { Key = Zero, RangeEnd = Zero, Revision = revision, Limit = 10 });
        Assert.Equal((10, 20_000, true), (page.Items.Count, page.Count, page.More));
        Assert.InRange(disk.Reads - before, 0, 20);
    }

    [Theory]
    [InlineData(RangeOrder.None, false)]
    [InlineData(RangeOrder.Descending, false)]
    [InlineData(RangeOrder.None, true)]
    public void Later_pages_at_an_old_revision_read_neither_the_changes_nor_the_rest_again(RangeOrder order, bool isDeleted)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { CacheBytes = 1 << 20 });
        Put(store, Enumerable.Range(0, 12_000));
        long revision = store.Revision;
        Put(store, Enumerable.Range(2000, 8000));
        if (isDeleted)
            Delete(store, 0, 12_000);
        store.Checkpoint();

        (byte[] start, byte[] end) = (Zero, Zero);
        for (int number = 0; number < 4; number++)
        {
            using MvccReadTransaction view = store.BeginRead();
            long before = disk.Reads;
            RangeResult page = view.Range(new RangeQuery { Key = start, RangeEnd = end, Revision = revision, Limit = 10, Order = order });
            Assert.Equal(12_000 - (10 * number), page.Count);
            Assert.InRange(disk.Reads - before, 0, number == 0 ? long.MaxValue : 20);
            (start, end) = order == RangeOrder.None ? ([.. page.Items[^1].Key.Span, 0], end) : (start, page.Items[^1].Key.ToArray());
        }
    }

    [Fact]
    public void Counts_at_old_revisions_stay_exact_in_any_order_while_keys_come_and_go()
    {
        var random = new SplittableRandom(3);
        using MvccStore store = MvccStore.Open(new SimulatedDisk(random.Fork("disk")).Root, new MvccOptions { PageSizeBytes = 1024 });
        List<(long Revision, byte[][] Keys)> pinned = [];
        byte[][] bounds = [[], Zero, .. Enumerable.Range(0, 12).Select(static number => Key(50 * number))];
        for (int step = 0; step < 12; step++)
        {
            Put(store, Enumerable.Range(0, 150).Select(_ => random.Next(600)));
            int first = random.Next(600);
            Delete(store, first, first + random.Next(200));
            using MvccReadTransaction view = store.BeginRead();
            if (step < 3)
                pinned.Add((view.Revision, [.. view.Range(new RangeQuery { Key = Zero, RangeEnd = Zero }).Items.Select(pair => pair.Key.ToArray())]));
            for (int query = 0; query < 100; query++)
            {
                (long revision, byte[][] keys) = pinned[random.Next(pinned.Count)];
                (byte[] start, byte[] end) = (bounds[random.Next(bounds.Length)], bounds[random.Range(1, bounds.Length - 1)]);
                int expected = keys.Count(key => key.SequenceCompareTo(start) >= 0 && (end == Zero || key.SequenceCompareTo(end) < 0));
                Assert.Equal(expected, view.Range(new RangeQuery { Key = start, RangeEnd = end, Revision = revision, CountOnly = true }).Count);
            }
        }
    }

    [Fact]
    public void A_count_inside_an_abandoned_batch_does_not_affect_later_counts()
    {
        using MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions());
        RangeQuery count = new() { Key = Zero, RangeEnd = Zero, Revision = 101, CountOnly = true };
        using (MvccWriteTransaction abandoned = store.BeginWrite())
        {
            for (int key = 0; key < 1000; key++)
            {
                abandoned.BeginCommand();
                abandoned.Put(Key(key), []);
            }
            Assert.Equal(100, abandoned.Range(count).Count);
        }

        Put(store, Enumerable.Range(0, 1000).Select(static number => number / 2));

        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(50, view.Range(count).Count);
    }

    [Theory]
    [InlineData(RangeTarget.Key, RangeOrder.None)]
    [InlineData(RangeTarget.Key, RangeOrder.Descending)]
    [InlineData(RangeTarget.Version, RangeOrder.Descending)]
    [InlineData(RangeTarget.ModRevision, RangeOrder.Ascending)]
    [InlineData(RangeTarget.Value, RangeOrder.Descending)]
    public void A_limit_applies_after_sorting_and_filtering(RangeTarget target, RangeOrder order)
    {
        var random = new SplittableRandom(2);
        using MvccStore store = MvccStore.Open(new SimulatedDisk(random.Fork("disk")).Root, new MvccOptions());
        Put(store, Enumerable.Range(0, 2000).Select(_ => random.Next(1000)));
        using MvccReadTransaction view = store.BeginRead();
        RangeResult Read(int limit) => view.Range(
            new RangeQuery { Key = Zero, RangeEnd = Zero, Target = target, Order = order, ModRevisionMin = 100, KeysOnly = true, Limit = limit });

        RangeResult whole = Read(0);
        foreach (int limit in (int[])[1, 7, 300, whole.Items.Count, int.MaxValue])
        {
            RangeResult some = Read(limit);
            Assert.Equal(whole.Items.Take(limit).Select(pair => pair.ModRevision), some.Items.Select(pair => pair.ModRevision));
            Assert.Equal((whole.Count, limit < whole.Items.Count), (some.Count, some.More));
            Assert.All(some.Items, pair => Assert.True(pair.Value.IsEmpty));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_descending_read_with_a_limit_does_not_scan_the_rest_of_the_range(bool isAtPastRevision)
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, new MvccOptions { CacheBytes = 1 << 20 });
        Put(store, Enumerable.Range(0, 10_000));
        long revision = isAtPastRevision ? store.Revision : 0;
        store.Checkpoint();
        Put(store, [5, 9_999]);

        using MvccReadTransaction view = store.BeginRead();
        long before = disk.Reads;
        RangeResult page = view.Range(new RangeQuery { Key = Zero, RangeEnd = Zero, Revision = revision, Limit = 20, Order = RangeOrder.Descending });
        Assert.Equal((20, 10_000, true), (page.Items.Count, page.Count, page.More));
        Assert.Equal("009999"u8, page.Items[0].Key.Span);
        Assert.InRange(disk.Reads - before, 0, 20);
    }

    [Long]
    [Theory]
    [InlineData(0)]
    [InlineData(30)]
    [InlineData(int.MaxValue)]
    public void A_descending_read_returns_the_end_of_the_ascending_read(int raisesFormatAt)
    {
        var random = new SplittableRandom((ulong)raisesFormatAt);
        using MvccStore store = MvccStore.Open(
            new SimulatedDisk(random.Fork("disk")).Root, new MvccOptions { PageSizeBytes = 1024, SettledBytesMax = 0 });
        store.BufferedVersionWriter.RecentKeysMax = 5;
        var scenario = new MvccScenario(random.Fork("scenario"), 150, 300) { RaisesFormatAt = raisesFormatAt };
        for (int step = 0; step < 40 + Seeds.QuickRounds(100); step++)
        {
            scenario.Batch(store);
            store.Tidy(3);
            if (step % 3 == 0)
                store.Checkpoint();
            using MvccReadTransaction view = store.BeginRead();
            for (long revision = Math.Max(Math.Max(1, view.CompactedRevision), view.Revision - 8); revision <= view.Revision; revision++)
            {
                RangeQuery range = step % 4 == 0 ? new RangeQuery { Key = Zero, RangeEnd = Zero } : scenario.Range(revision);
                (int limit, long modRevisionMin) = (random.Range(1, 30), random.Chance(0.3) ? random.Next(revision) : 0);
                RangeResult Read(RangeOrder order, int itemsMax) => view.Range(new RangeQuery
                {
                    Key = range.Key, RangeEnd = range.RangeEnd, Revision = revision, ModRevisionMin = modRevisionMin, Order = order, Limit = itemsMax,
                });

                (RangeResult whole, RangeResult last) = (Read(RangeOrder.None, 0), Read(RangeOrder.Descending, limit));
                Assert.Equal(whole.Items.Reverse().Take(limit).Select(Describe), last.Items.Select(Describe));
                Assert.Equal((whole.Count, whole.Items.Count > limit), (last.Count, last.More));
            }
        }
    }

    private static string Describe(KeyValue pair) =>
        $"{Convert.ToHexString(pair.Key.Span)} {pair.ModRevision} {pair.Version} {Convert.ToHexString(pair.Value.Span)}";

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes($"{number:D6}");

    private static void Delete(MvccStore store, int first, int end)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.DeleteRange(Key(first), Key(end));
        batch.Commit(default);
    }

    private static void Put(MvccStore store, IEnumerable<int> keys)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        foreach (int key in keys)
        {
            batch.BeginCommand();
            batch.Put(Key(key), [(byte)key, .. new byte[255]]);
        }
        batch.Commit(default);
    }
}
