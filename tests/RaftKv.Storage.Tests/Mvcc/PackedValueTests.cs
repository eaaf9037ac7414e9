using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Mvcc.PackedStores;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>
/// Large values in format 5. Source: <see cref="OutOfCellValueWriter"/>, <see cref="ValueFragmentWriter"/> and <see cref="ValueFormatUpgrader"/>.
/// </summary>
public class PackedValueTests
{
    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Theory]
    [InlineData(1024)]
    [InlineData(4096)]
    [InlineData(32768)]
    public void Values_around_each_size_limit_are_read_back_by_every_kind_of_read(int pageBytes)
    {
        int[] lengths = [.. new[] { pageBytes / 4, pageBytes - 50, pageBytes, 2 * pageBytes, 31 * pageBytes }.SelectMany(at => new[] { at, at + 1 })];
        byte[] ValueOf(int number) => Value(number, lengths[number / 2], isCompressible: number % 2 == 0);
        using MvccStore store = Open(_disk, options: new MvccOptions { PageSizeBytes = pageBytes });
        Put(store, Enumerable.Range(0, 2 * lengths.Length), ValueOf);

        AssertValues(store, 2 * lengths.Length, ValueOf);
        using MvccReadTransaction view = store.BeginRead();
        MvccCursor cursor = view.Cursor();
        int number = 0;
        for (bool more = cursor.SeekFirst(); more; more = cursor.MoveNext(), number++)
        {
            byte[] value = ValueOf(number);
            Assert.True(cursor.Value.SequenceEqual(value));
            Assert.True(store.TryGet(Key(number), out KeyValueEntry entry) && entry.Value.Span.SequenceEqual(value));
            Assert.Equal(value.Length, view.Range(new RangeQuery { Key = Key(number), KeysOnly = true }).Items[0].ValueLength);
        }
        Assert.Equal(2 * lengths.Length, number);
    }

    [Theory]
    [InlineData(OutOfCellValueReference.CompressionInputBytesMax, true)]
    [InlineData(OutOfCellValueReference.CompressionInputBytesMax + 1, false)]
    public void Only_values_below_4_MiB_are_compressed(int length, bool isCompressed)
    {
        using MvccStore store = Open(_disk);
        Put(store, [0], _ => new byte[length]);

        AssertValues(store, 1, _ => new byte[length]);
        Assert.Equal(isCompressed, store.UsedBytes < length);
    }

    [Long]
    [Theory]
    [InlineData(1000, false, 1.15)]
    [InlineData(2100, false, 1.1)]
    [InlineData(4200, false, 1.1)]
    [InlineData(2100, true, 0.6)]
    public void Space_stays_close_to_the_live_data_after_random_overwrites_and_a_compaction(int length, bool isCompressible, double ratioMax)
    {
        int keys = 1_000_000 / length;
        byte[] ValueOf(int number) => Value(number, length, isCompressible);
        using MvccStore store = Open(_disk);
        Put(store, Enumerable.Range(0, keys), ValueOf);
        long once = store.UsedBytes;
        Assert.InRange(once, 0, ratioMax * keys * length);

        var random = new SplittableRandom(2);
        Put(store, Enumerable.Range(0, 10 * keys).Select(_ => random.Next(keys)), ValueOf);
        Compact(store);

        AssertValues(store, keys, ValueOf);
        Assert.InRange(store.UsedBytes, 0, 1.25 * once);
        Assert.InRange(store.FileBytes, 0, 1.5 * store.UsedBytes);
    }

    [Fact]
    public void Values_of_mixed_sizes_survive_repacking_and_leave_no_fragment_when_they_are_deleted()
    {
        const int keys = 600;
        byte[] ValueOf(int number) => Value(number, 250 + (number * 7919 % (number % 10 == 0 ? 20_000 : 900)), number % 3 == 0);
        using MvccStore store = Open(_disk, options: new MvccOptions { PageSizeBytes = 1024, CacheBytes = 1 << 20 });
        var random = new SplittableRandom(3);
        Put(store, Enumerable.Range(0, keys), ValueOf);
        for (int round = 0; round < 5; round++)
        {
            Put(store, Enumerable.Range(0, keys).Select(_ => random.Next(keys)), ValueOf);
            Compact(store);
            AssertValues(store, keys, ValueOf);
        }

        Write(store, batch => batch.DeleteRange(new byte[1], new byte[1]));
        Compact(store);

        AssertValues(store, 0, ValueOf);
        Assert.Equal(0, FragmentCount(store));
    }

    [Fact]
    public void The_fragments_of_a_rebuilt_store_can_be_repacked()
    {
        const int keys = 300;
        byte[] ValueOf(int number) => Value(number, 1000 + (7 * number));
        var target = new SimulatedDisk(new SplittableRandom(2));
        using (MvccStore source = Open(_disk))
        {
            Put(source, Enumerable.Range(0, keys), ValueOf);
            using MvccReadTransaction view = source.BeginRead();
            StoreRebuilder.CopyToTemporaryFile(view, target.Root, "copy").Complete();
        }
        using MvccStore store = Open(target);
        AssertValues(store, keys, ValueOf);

        Put(store, Enumerable.Range(0, keys / 2).Select(number => 2 * number), ValueOf);
        Compact(store);

        AssertValues(store, keys, ValueOf);
    }

    [Fact]
    public void A_range_reads_values_that_are_many_times_the_size_of_the_cache()
    {
        byte[] ValueOf(int number) => Value(number, 50_000);
        using MvccStore store = Open(_disk, options: new MvccOptions { CacheBytes = 1 << 20 });
        Put(store, Enumerable.Range(0, 100), ValueOf);

        Assert.NotEqual(0, FragmentCount(store));
        AssertValues(store, 100, ValueOf);
    }

    [Fact]
    public void A_view_keeps_reading_values_that_were_compacted_and_whose_positions_were_reused()
    {
        using MvccStore store = Open(_disk);
        Put(store, Enumerable.Range(0, 20), number => Value(number, 1500));
        using MvccReadTransaction view = store.BeginRead();
        Write(store, batch => batch.DeleteRange(new byte[1], new byte[1]));
        Compact(store);
        Put(store, Enumerable.Range(0, 20), number => Value(100 + number, 1500));

        Assert.All(Enumerable.Range(0, 20), number => Assert.Equal(Value(number, 1500), view.Get(Key(number))!.Value.ToArray()));
    }

    [Fact]
    public void On_a_full_disk_a_compaction_of_scattered_values_finishes_within_the_reserve()
    {
        const int keys = 3000;
        byte[] ValueOf(int number) => Value(number, 300);
        using MvccStore store = Open(_disk, options: new MvccOptions { PageSizeBytes = 1024, ReserveBytes = 128 << 10 });
        Put(store, Enumerable.Range(0, keys), ValueOf);
        // Each leaf of fragments loses one value, so the compaction copies many times the reserve.
        Put(store, Enumerable.Range(0, keys / 4).Select(number => number * 4), ValueOf);
        store.Checkpoint();
        _disk.CapacityBytes = _disk.UsedBytes;
        Assert.Throws<StorageFullException>(() => Put(store, Enumerable.Range(keys, keys), ValueOf));
        store.Checkpoint();

        Compact(store);

        Assert.False(store.CompactionPending);
        Assert.Empty(store.Check().Defects);
    }

    [Fact]
    public void Tidy_converts_the_values_of_keys_history_and_blobs_and_resumes_after_a_restart()
    {
        const int keys = 300;
        byte[] ValueOf(int number) => Value(number, 1000, isCompressible: number % 2 == 0);
        long before;
        uint hash;
        using (MvccStore old = Open(_disk, StoreFormatVersion.BufferedVersions))
        {
            Put(old, Enumerable.Range(0, 2 * keys).Select(number => number % keys), ValueOf);
            Write(old, batch => batch.PutBlob("blob"u8, ValueOf(0)));
            Assert.False(old.UpgradeValueFormatStep());
            (before, hash) = (old.UsedBytes, HashOf(old));
            Write(old, batch => batch.RaiseFormat(StoreFormatVersion.PackedValues));
            Assert.True(old.UpgradeValueFormatStep());
            old.Checkpoint();
        }

        using MvccStore store = MvccStore.Open(_disk.Root, new MvccOptions());
        Tidy(store);

        AssertValues(store, keys, ValueOf);
        Assert.Equal(hash, HashOf(store));
        Assert.Equal(0, store.TreeStore.CurrentState.MetaFields[MetaPage.OverflowPageCountFieldIndex]);
        Assert.InRange(store.FileBytes, 0, before / 3);
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(ValueOf(0), view.GetBlob("blob"u8));
    }

    [Fact]
    public void A_conversion_also_finds_the_values_that_are_replaced_while_it_runs()
    {
        const int keys = 100;
        using MvccStore store = Open(_disk, StoreFormatVersion.BufferedVersions);
        Put(store, Enumerable.Range(0, keys), number => Value(number, 1000));
        Write(store, batch => batch.RaiseFormat(StoreFormatVersion.PackedValues));

        for (int step = 1; store.UpgradeValueFormatStep(2); step++)
            Put(store, [Math.Max(0, keys - step)], _ => []);

        Assert.Equal(0, store.TreeStore.CurrentState.MetaFields[MetaPage.OverflowPageCountFieldIndex]);
        Assert.Empty(store.Check().Defects);
    }

    private static uint HashOf(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        Assert.Equal(RevisionStatus.Ok, view.TryHash(0, out uint hash));
        return hash;
    }
}
