using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>etcd's data model, rule by rule (etcd v3 API: KV service).</summary>
public class MvccStoreTests
{
    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Fact]
    public void A_fresh_store_is_at_revision_1_and_the_first_change_makes_2()
    {
        using MvccStore store = Open();
        Assert.Equal(1, store.Revision);
        Put(store, 1, 1);
        Assert.Equal(2, store.Revision);
    }

    [Fact]
    public void A_command_that_changes_nothing_creates_no_revision()
    {
        using MvccStore store = Open();
        using MvccWriteTransaction batch = store.BeginWrite();
        Assert.Equal(0, batch.DeleteRange(new byte[] { 9 }));
        batch.BeginCommand();
        batch.Put([1], [1]);
        Assert.Equal(2, batch.Revision);
    }

    [Fact]
    public void A_key_put_after_its_deletion_is_created_again()
    {
        using MvccStore store = Open();
        Put(store, 1, 1);
        Put(store, 1, 2);
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.DeleteRange(new byte[] { 1 });
            batch.Commit(default);
        }
        Put(store, 1, 3);
        using MvccReadTransaction view = store.BeginRead();
        KeyValue found = view.Get([1])!;
        Assert.Equal((5, 5, 1), (found.CreateRevision, found.ModRevision, found.Version));
    }

    [Theory]
    [InlineData(0, 10)]
    [InlineData(10, 0)]
    public void A_change_batch_contains_one_whole_revision_even_with_the_smallest_limits(long bytesMax, int changesMax)
    {
        using MvccStore store = Open();
        Put(store, 1, 1);
        Put(store, 1, 2);
        using MvccReadTransaction view = store.BeginRead();
        for (long revision = 2; revision <= 3; revision++)
        {
            ChangeBatch changes = view.ReadChanges(new ChangeQuery { FromRevision = revision, BytesMax = bytesMax, ChangesMax = changesMax });
            Assert.Equal(revision, Assert.Single(changes.Changes).Revision);
            Assert.Equal(revision + 1, changes.NextRevision);
        }
    }

    [Fact]
    public void Compaction_keeps_reads_at_its_revision_and_refuses_older_ones()
    {
        using MvccStore store = Open();
        for (byte value = 1; value <= 5; value++)
            Put(store, 1, value);
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            Assert.Equal(RevisionStatus.Future, batch.Compact(7));
            Assert.Equal(RevisionStatus.Ok, batch.Compact(4));
            Assert.Equal(RevisionStatus.Compacted, batch.Compact(4));
            batch.Commit(default);
        }
        while (store.CompactStep())
        {
        }
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(RevisionStatus.Compacted, view.Range(new RangeQuery { Key = new byte[] { 1 }, Revision = 3 }).Status);
        Assert.Equal(3, view.Range(new RangeQuery { Key = new byte[] { 1 }, Revision = 4 }).Items[0].Value.Span[0]);
        Assert.Equal(RevisionStatus.Compacted, view.ReadChanges(new ChangeQuery { FromRevision = 3 }).Status);
        Assert.Equal(3, view.ReadChanges(new ChangeQuery { FromRevision = 4 }).Changes.Count);
        Assert.Equal(RevisionStatus.Future, view.Range(new RangeQuery { Key = new byte[] { 1 }, Revision = 7 }).Status);
    }

    [Fact]
    public void Filters_do_not_affect_the_count_and_ranges_sort_by_any_field()
    {
        using MvccStore store = Open();
        foreach (byte key in new byte[] { 3, 1, 2, 5, 4 })
            Put(store, key, (byte)(10 - key));
        using MvccReadTransaction view = store.BeginRead();
        RangeResult filtered = view.Range(All(order: RangeOrder.None, RangeTarget.Key, modMin: 3, limit: 1));
        Assert.Equal((1, 5L, true), (filtered.Items.Count, filtered.Count, filtered.More));
        Assert.Equal([3, 1, 2, 5, 4], Keys(view, RangeOrder.None, RangeTarget.ModRevision));
        Assert.Equal([4, 5, 2, 1, 3], Keys(view, RangeOrder.Descending, RangeTarget.CreateRevision));
        Assert.Equal([5, 4, 3, 2, 1], Keys(view, RangeOrder.Ascending, RangeTarget.Value));
        Assert.Equal([5, 4, 3, 2, 1], Keys(view, RangeOrder.Descending, RangeTarget.Key));
    }

    [Fact]
    public void A_keys_only_page_reports_value_lengths_and_More_without_counting_the_range()
    {
        using MvccStore store = Open();
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.Put([1], new byte[100_000]);
            batch.Put([2], new byte[3]);
            batch.Commit(default);
        }
        Put(store, 3, 3);
        using MvccReadTransaction view = store.BeginRead();
        foreach (long revision in new long[] { 0, 2 })
        {
            RangeResult page = view.Range(Page(revision, limit: 1));
            Assert.Equal((100_000, 0), (Assert.Single(page.Items).ValueLength, page.Items[0].Value.Length));
            Assert.Equal((1, true), (page.Count, page.More));
            Assert.Equal(revision == 0, view.Range(Page(revision, limit: 2)).More);
        }

        static RangeQuery Page(long revision, int limit) => new()
        {
            Key = new byte[] { 1 },
            RangeEnd = new byte[] { 0 },
            Revision = revision,
            Limit = limit,
            KeysOnly = true,
            SkipsCount = true,
        };
    }

    [Fact]
    public void Keys_are_accepted_up_to_the_size_limit_and_rejected_beyond_it()
    {
        using MvccStore store = Open();
        var longest = new byte[MvccStore.KeyBytesMax];
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.Put(longest, new byte[100_000]);
        Assert.Throws<ArgumentException>(() => batch.Put(new byte[MvccStore.KeyBytesMax + 1], [1]));
        Assert.Throws<ArgumentException>(() => batch.Put([], [1]));
        Assert.Equal(2, batch.Revision);
        Assert.Equal(100_000, batch.Get(longest)!.Value.Length);
        batch.Commit(default);
        store.Checkpoint();
        Assert.Empty(store.Check().Defects);
    }

    [Fact]
    public void Blobs_are_listed_by_prefix_in_pages()
    {
        using MvccStore store = Open();
        using MvccWriteTransaction batch = store.BeginWrite();
        foreach (byte[] name in new byte[][] { [1], [2], [2, 0], [2, 7], [2, 9], [3] })
            batch.PutBlob(name, name);

        Assert.Equal([[2], [2, 0], [2, 7], [2, 9]], Names([2], [], 9));
        Assert.Equal([[2], [2, 0]], Names([2], [], 2));
        Assert.Equal([[2, 7], [2, 9]], Names([2], [2, 0], 9));
        Assert.Equal([[2, 7]], Names([2], [2, 5], 1));
        Assert.Empty(Names([4], [], 9));
        Assert.Equal(6, batch.ListBlobs([], [], 9).Count);

        byte[][] Names(byte[] prefix, byte[] after, int max) => [.. batch.ListBlobs(prefix, after, max).Select(blob => blob.Name.ToArray())];
    }

    [Fact]
    public void A_blob_can_be_replaced_and_deleted_and_survives_reopening()
    {
        using (MvccStore store = Open())
        {
            using MvccWriteTransaction batch = store.BeginWrite();
            batch.PutBlob("a"u8, new byte[10_000]);
            batch.PutBlob("a"u8, [1]);
            batch.PutBlob("b"u8, new byte[5000]);
            batch.PutBlob("c"u8, [3]);
            batch.DeleteBlob("c"u8);
            batch.Commit(new StorePosition(2, 7));
            store.Checkpoint();
        }
        using MvccStore reopened = Open();
        using MvccReadTransaction view = reopened.BeginRead();
        Assert.Equal([1], view.GetBlob("a"u8));
        Assert.Equal(5000, view.GetBlob("b"u8)!.Length);
        Assert.Null(view.GetBlob("c"u8));
        Assert.Equal(new StorePosition(2, 7), reopened.Applied);
        Assert.Empty(reopened.Check().Defects);
    }

    [Fact]
    public void Skipped_revisions_are_never_used_and_earlier_revisions_can_be_compacted()
    {
        using MvccStore store = Open();
        for (byte value = 1; value <= 5; value++)
            Put(store, value, value);
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.SkipRevisions(1000);
            Assert.Equal(1006, batch.Revision);
            Assert.Equal(RevisionStatus.Ok, batch.Compact(1006));
            Assert.Equal(1007, batch.Put([6], [6]));
            Assert.Throws<ArgumentOutOfRangeException>(() => batch.SkipRevisions(0));
            batch.Commit(default);
        }
        while (store.Tidy())
        {
        }
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(RevisionStatus.Compacted, view.ReadChanges(Changes(1005)).Status);
        Assert.Equal([1007L], view.ReadChanges(Changes(1007)).Changes.Select(change => change.Revision));
        Assert.Equal(6, view.Range(All(RangeOrder.Ascending, RangeTarget.Key)).Items.Count);
        Assert.Empty(store.Check().Defects);
    }

    private static RangeQuery All(RangeOrder order, RangeTarget target, long modMin = 0, long limit = 0) => new()
    {
        Key = new byte[1],
        RangeEnd = new byte[1],
        Order = order,
        Target = target,
        ModRevisionMin = modMin,
        Limit = limit,
    };

    private static ChangeQuery Changes(long from) => new() { Key = new byte[1], RangeEnd = new byte[1], FromRevision = from };

    private static byte[] Keys(MvccReadTransaction view, RangeOrder order, RangeTarget target)
        => view.Range(All(order, target)).Items.Select(item => item.Key.Span[0]).ToArray();

    private static void Put(MvccStore store, byte key, byte value)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.Put([key], [value]);
        batch.Commit(default);
    }

    private MvccStore Open() => MvccStore.Open(_disk.Root, new MvccOptions { CacheBytes = 4 << 20 });
}
