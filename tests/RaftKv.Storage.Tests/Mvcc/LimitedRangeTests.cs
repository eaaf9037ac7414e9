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
    [InlineData(60)]
    [InlineData(int.MaxValue)]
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

    private static void Put(MvccStore store, IEnumerable<int> keys)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        foreach (int key in keys)
        {
            batch.BeginCommand();
            batch.Put(Encoding.ASCII.GetBytes($"{key:D6}"), [(byte)key, .. new byte[255]]);
        }
        batch.Commit(default);
    }
}
