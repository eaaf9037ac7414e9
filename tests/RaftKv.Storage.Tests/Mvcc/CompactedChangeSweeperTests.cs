using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>
/// In a store whose changes carry their replaced versions, compaction removes all compacted data and nothing that is still readable.
/// </summary>
public class CompactedChangeSweeperTests
{
    private const int Never = int.MaxValue;

    private static readonly MvccOptions Options = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, ReserveBytes = 0 };
    private static readonly RangeQuery All = new() { Key = new byte[1], RangeEnd = new byte[1] };
    private static readonly byte[] Key = [1];

    [Long]
    [Theory]
    [InlineData(1, 0)]
    [InlineData(3, 0)]
    [InlineData(20, 0)]
    [InlineData(1, 150)]
    [InlineData(5, 150)]
    [InlineData(20, 150)]
    public void A_compaction_during_the_removal_of_another_leaves_nothing_behind(int changesMax, int raisesFormatAt)
    {
        using MvccStore store = Open(raisesFormatAt == 0);
        var random = new SplittableRandom((ulong)changesMax);
        var model = new VersionModel();
        for (int i = 0; i < 400; i++)
        {
            if (i == raisesFormatAt)
                Commit(store, batch => batch.RaiseFormat(MvccStore.NewestFormat));
            byte[] key = [(byte)random.Next(8)];
            // Two percent of the values are too large to carry with their key, so they go to the history tree when they are replaced.
            var value = new byte[random.Chance(0.02) ? 195 : random.Next(100)];
            bool deletes = random.Chance(0.05);
            int order = 0;
            if (deletes)
                model.Delete(new RangeQuery { Key = key }, ref order);
            else
                model.Put(key, value, 0, ref order);
            Commit(store, batch => _ = deletes ? batch.DeleteRange(key) : batch.Put(key, value));
            if (random.Chance(0.05))
                Commit(store, batch => batch.Compact(model.Compacted += random.Next((int)(model.Revision - model.Compacted)) + 1));
            store.CompactStep(changesMax);
            using MvccReadTransaction view = store.BeginRead();
            long oldest = Math.Max(1, model.Compacted);
            long revision = oldest + random.Next(model.Revision - oldest + 1);
            Expect.SameRange(model, view, new RangeQuery { Key = All.Key, RangeEnd = All.RangeEnd, Revision = revision });
            Expect.SameChanges(model, view, revision);
        }
        Commit(store, batch => batch.Put(Key, [1]));
        Commit(store, batch => batch.Compact(batch.Revision));
        Sweep(store, changesMax);
        Assert.Equal(1, store.TreeStore.CurrentState.Trees[MvccTreeId.Revisions].EntryCount);
        Assert.Equal(0, store.TreeStore.CurrentState.Trees[MvccTreeId.History].EntryCount);
        Assert.Equal(0, store.TreeStore.CurrentState.MetaFields[MvccMetaFieldIndex.EmbeddedVersionCount]);
        Assert.Empty(store.Check().Defects);
    }

    [Fact]
    public void Compaction_clears_a_large_backlog_while_puts_continue_at_the_rate_of_its_slices()
    {
        using MvccStore store = Open(raised: true);
        PutOften(store, 120_000);
        Commit(store, batch => batch.Compact(batch.Revision));
        long CountAfter(int puts)
        {
            PutOften(store, puts);
            store.CompactStep(puts);
            return store.TreeStore.CurrentState.Trees[MvccTreeId.Revisions].EntryCount;
        }
        Assert.Equal(115_000, CountAfter(5000));
        Assert.Equal(110_000, CountAfter(5000));
        Assert.Equal(110_000, CountAfter(5000));
    }

    private static void PutOften(MvccStore store, int puts) => Commit(store, batch =>
    {
        for (int i = 0; i < puts; i++)
        {
            batch.BeginCommand();
            batch.Put(Key, []);
        }
    });

    [Fact]
    public void All_changes_of_the_compacted_revision_stay_readable_even_if_replaced_within_it()
    {
        using MvccStore store = Open(raised: true);
        Commit(store, batch => batch.Put(Key, [0]));
        Commit(store, batch =>
        {
            batch.Put(Key, [1]);
            batch.DeleteRange(Key);
            batch.Put(Key, [2]);
        });
        Commit(store, batch => batch.Compact(3));
        List<string> before = Changes(store, 3);
        Sweep(store, 1);
        Assert.Equal(["Put 0 01", "Delete 1 ", "Put 2 02"], before);
        Assert.Equal(before, Changes(store, 3));
    }

    [Fact]
    public void Compacting_the_revision_of_a_deletion_frees_the_deleted_data()
    {
        using MvccStore store = Open(raised: true);
        for (int i = 0; i < 2000; i++)
            Commit(store, batch => batch.Put([(byte)(i >> 8), (byte)i], new byte[150]));
        Commit(store, batch => batch.DeleteRange(All.Key, All.RangeEnd));
        store.Checkpoint();
        long before = store.UsedBytes;
        Commit(store, batch => batch.Compact(batch.Revision));
        Sweep(store, 64);
        store.Checkpoint();
        store.Checkpoint();
        Assert.Equal(2000, store.TreeStore.CurrentState.Trees[MvccTreeId.Revisions].EntryCount);
        Assert.InRange(store.UsedBytes, 0, before / 2);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(777)]
    [InlineData(Never)]
    public void A_key_put_thousands_of_times_is_read_at_each_of_its_revisions(int raisesFormatAt)
    {
        using MvccStore store = Open(raised: false);
        for (int i = 0; i < 3000; i++)
        {
            if (i == raisesFormatAt)
                Commit(store, batch => batch.RaiseFormat(MvccStore.NewestFormat));
            Commit(store, batch => batch.Put(Key, BitConverter.GetBytes(i)));
        }
        using MvccReadTransaction view = store.BeginRead();
        for (int i = 0; i < 3000; i += 7)
        {
            KeyValue found = Assert.Single(view.Range(new RangeQuery { Key = Key, Revision = i + 2 }).Items);
            Assert.Equal((i, i + 1), (BitConverter.ToInt32(found.Value.Span), found.Version));
        }
        ChangeBatch changes = view.ReadChanges(new ChangeQuery { FromRevision = 2, WithPrevious = true });
        Assert.Equal(Enumerable.Range(0, 3000), changes.Changes.Select(change => BitConverter.ToInt32(change.Current.Value.Span)));
        Assert.Equal(Enumerable.Range(0, 2999), changes.Changes.Skip(1).Select(change => BitConverter.ToInt32(change.Previous!.Value.Span)));
    }

    [Fact]
    public void A_file_keeps_the_format_that_every_release_reads_until_the_format_is_raised()
    {
        var disk = new SimulatedDisk(new SplittableRandom(1));
        using MvccStore store = MvccStore.Open(disk.Root, Options);
        Commit(store, batch => batch.Put(Key, [1]));
        store.Checkpoint();
        Assert.Equal((2, 2), (store.Format, VersionOf(disk)));
        using (MvccWriteTransaction dropped = store.BeginWrite())
            dropped.RaiseFormat(3);
        Commit(store, batch => Assert.Throws<ArgumentOutOfRangeException>(() => batch.RaiseFormat(MvccStore.NewestFormat + 1)));
        Assert.Equal(2, store.Format);
        Commit(store, batch => batch.RaiseFormat(3));
        Commit(store, batch => batch.RaiseFormat(2));
        store.Checkpoint();
        Assert.Equal((3, 3), (store.Format, VersionOf(disk)));
    }

    // Returns the format version of the newest checkpoint.
    private static int VersionOf(SimulatedDisk disk)
    {
        byte[] file = disk.ReadFile(MvccStore.FileName);
        int newest = BitConverter.ToInt64(file, 16) > BitConverter.ToInt64(file, 4096 + 16) ? 0 : 4096;
        return BitConverter.ToInt32(file, newest + 8);
    }

    private static MvccStore Open(bool raised)
    {
        MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, Options);
        if (raised)
            Commit(store, batch => batch.RaiseFormat(MvccStore.NewestFormat));
        return store;
    }

    private static void Sweep(MvccStore store, int changesMax)
    {
        while (store.CompactStep(changesMax))
        {
        }
    }

    private static void Commit(MvccStore store, Action<MvccWriteTransaction> change)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        change(batch);
        batch.Commit(default);
    }

    private static List<string> Changes(MvccStore store, long from)
    {
        using MvccReadTransaction view = store.BeginRead();
        return view.ReadChanges(new ChangeQuery { FromRevision = from }).Changes
            .Select(change => $"{change.Kind} {change.Order} {Convert.ToHexString(change.Current.Value.Span)}").ToList();
    }
}
