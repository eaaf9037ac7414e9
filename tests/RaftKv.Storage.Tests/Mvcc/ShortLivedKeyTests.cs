using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests the results and the work of writing, reading and compacting keys that are deleted soon, such as locks and queue items.</summary>
public sealed class ShortLivedKeyTests : IDisposable
{
    private readonly MvccStore _store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions { PageSizeBytes = 1024 });

    public ShortLivedKeyTests() => _store.TreeStore.PoisonUnpinnedPages();

    private long DescentCount => _store.TreeStore.Writer.Path.DescentCount;

    public void Dispose() => _store.Dispose();

    // With few keys, one key's history fills leaves. With long keys, the revisions are in overflow runs.
    [Theory]
    [InlineData(2, 3, 8)]
    [InlineData(2, 200, 8)]
    [InlineData(5, 3, 8)]
    [InlineData(5, 30, 40)]
    [InlineData(5, 200, 8)]
    [InlineData(5, 20, 300)]
    public void Ranges_match_the_model_in_both_directions_at_kept_revisions_during_a_sweep(int format, int keyCount, int keyLength)
    {
        SplittableRandom random = new(2);
        VersionModel model = new();
        Write(batch => batch.RaiseFormat(format));
        for (int step = 1; step <= 1500; step++)
        {
            byte[] key = RandomKey();
            byte[] value = new byte[random.Chance(0.1) ? 400 : random.Next(20)];
            random.NextBytes(value);
            int order = 0;
            if (random.Chance(0.5) && _store.TryGet(key, out _))
            {
                model.Delete(new RangeQuery { Key = key }, ref order);
                Write(batch => batch.DeleteRange(key));
            }
            else
            {
                model.Put(key, value, 0, ref order);
                Write(batch => batch.Put(key, value));
            }
            if (step == 1000)
                Write(batch => batch.Compact(700));
            if (step % 20 != 0)
                continue;
            _store.CompactStep(30);
            long oldest = Math.Max(1, _store.CompactedRevision);
            foreach (long revision in (long[])[oldest, oldest + random.Next(model.Revision - oldest), model.Revision - 1, model.Revision])
                AssertRange(model, RandomKey(), random.Chance(0.5) ? [0] : RandomKey(), revision);
        }
        Assert.Empty(_store.Check().Defects);

        byte[] RandomKey() => Bytes($"{random.Next(keyCount)}".PadRight(keyLength, '.'));
    }

    [Theory]
    [InlineData(1, RangeOrder.None)]
    [InlineData(1, RangeOrder.Descending)]
    [InlineData(3, RangeOrder.None)]
    public void A_read_of_a_past_revision_makes_no_access_for_each_earlier_deletion(int deletionsPerKey, RangeOrder order)
    {
        const int keyCount = 2000;
        PutAndDelete(deletionsPerKey * keyCount, keyCount);
        using MvccReadTransaction view = _store.BeginRead();

        RangeResult result = view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1], Revision = view.Revision - 1, Order = order });

        Assert.Single(result.Items);
        Assert.InRange(view.VersionReader.PageReader.AddressValidityStamp, 1, keyCount / 2);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(2000)]
    public void The_sweep_removes_a_tombstone_with_about_one_writing_descent(int keyCount)
    {
        const int tombstoneCount = 2000;
        PutAndDelete(tombstoneCount, keyCount);
        Write(batch => batch.Compact(batch.Put("last"u8, [])));
        long before = DescentCount;

        Assert.False(_store.CompactStep(int.MaxValue));

        Assert.InRange(DescentCount - before, 1, tombstoneCount * 5 / 4);
        Assert.Equal(0, _store.TreeStore.CurrentState.Trees[MvccTreeId.History].EntryCount);
        Assert.Empty(_store.Check().Defects);
    }

    [Fact]
    public void A_put_that_keeps_its_lease_does_not_change_the_lease_index()
    {
        Write(batch => batch.Put("key"u8, "1"u8, lease: 7));
        Storage.Pages.TreeRoot index = _store.TreeStore.CurrentState.Trees[MvccTreeId.Leases];

        Write(batch => batch.Put("key"u8, "2"u8, lease: 7));

        Assert.Equal(index, _store.TreeStore.CurrentState.Trees[MvccTreeId.Leases]);
        using MvccReadTransaction view = _store.BeginRead();
        Assert.Single(view.KeysOfLease(7));
    }

    [Theory]
    [InlineData("a", 1, 10)]
    [InlineData("z", 1, 10)]
    [InlineData("a", 300, 2000)]
    [InlineData("z", 300, 2000)]
    public void A_key_without_the_prefix_of_a_leaf_is_added_and_removed_at_every_fill_level(string start, int keyLength, int valueLength)
    {
        byte[] key = Bytes(start.PadRight(keyLength, '.'));
        for (int count = 1; count <= 150; count++)
        {
            Write(batch => batch.Put(Bytes($"keys/with/a/long/common/prefix/{count:D4}"), [], lease: 7));
            Write(batch => batch.Put(key, new byte[valueLength], lease: 7));
            Assert.Empty(_store.Check().Defects);
            Write(batch => Assert.Equal(1, batch.DeleteRange(key)));
            using MvccReadTransaction view = _store.BeginRead();
            Assert.Equal(count, view.KeysOfLease(7).Count);
            Assert.Equal(count, view.Range(new RangeQuery { Key = Bytes("k"), RangeEnd = Bytes("l"), CountOnly = true }).Count);
        }
    }

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    private void AssertRange(VersionModel model, byte[] start, byte[] end, long revision)
    {
        using MvccReadTransaction view = _store.BeginRead();
        RangeQuery descending = new() { Key = start, RangeEnd = end, Revision = revision, Order = RangeOrder.Descending };
        Expect.SameRange(model, view, new RangeQuery { Key = start, RangeEnd = end, Revision = revision });
        Assert.Equal(
            model.At(descending, revision).Select(pair => pair.ModRevision).Reverse(), view.Range(descending).Items.Select(pair => pair.ModRevision));
    }

    private void PutAndDelete(int count, int keyCount) => Write(batch =>
    {
        batch.RaiseFormat(MvccStore.NewestFormat);
        foreach (byte[] key in Enumerable.Range(0, count).Select(number => Bytes($"{number % keyCount:D8}")))
        {
            batch.BeginCommand();
            batch.Put(key, []);
            batch.BeginCommand();
            batch.DeleteRange(key);
        }
    });

    private void Write(Action<MvccWriteTransaction> change)
    {
        using MvccWriteTransaction batch = _store.BeginWrite();
        change(batch);
        batch.Commit(default);
    }
}
