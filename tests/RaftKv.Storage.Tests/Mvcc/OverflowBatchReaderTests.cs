using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Ranges over values with pages of their own. Source: <see cref="OverflowBatchReader"/>.</summary>
public sealed class OverflowBatchReaderTests : IDisposable
{
    private static readonly byte[] Zero = [0];

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));
    private readonly MvccStore _store;

    public OverflowBatchReaderTests() => _store = MvccStore.Open(_disk.Root, new MvccOptions());

    [Fact]
    public void Values_that_were_put_in_order_are_read_many_at_a_time()
    {
        Put([.. Enumerable.Repeat(4000, 200)]);
        long before = _disk.Reads;
        Assert.Equal(200, List(limit: 0).Count);
        Assert.InRange(_disk.Reads - before, 1, 20);
    }

    [Long]
    [Theory]
    [InlineData(0)]
    [InlineData(37)]
    public void Adjacent_values_of_all_sizes_are_read_correctly(int limit)
    {
        SplittableRandom random = new(2);
        int[] sizes = [0, 100, 3000, 4096, 4097, 16_384, 16_385, 70_000];
        byte[][] values = Put([.. Enumerable.Range(0, 250).Select(_ => sizes[random.Next(sizes.Length)])]);
        Assert.Equal(limit == 0 ? values : values[..limit], List(limit).Select(pair => pair.Value.ToArray()));
    }

    [Fact]
    public void A_damaged_value_among_intact_values_is_reported_with_its_offset()
    {
        byte[][] values = Put([4000, 4000, 4000, 4000]);
        string file = _store.TreeStore.File.Name;
        int location = _disk.ReadFile(file).AsSpan().IndexOf(values[2]);
        _disk.Corrupt(file, location + 10);
        Assert.Equal(location, Assert.Throws<StorageCorruptException>(() => List(limit: 0)).Offset);
    }

    public void Dispose() => _store.Dispose();

    private byte[][] Put(int[] sizes)
    {
        byte[][] values = [.. sizes.Select((size, key) => Enumerable.Range(0, size).Select(at => (byte)(at % 2 == 0 ? key + 1 : at)).ToArray())];
        using MvccWriteTransaction batch = _store.BeginWrite();
        batch.BeginCommand();
        for (int key = 0; key < values.Length; key++)
            batch.Put([1, (byte)key], values[key]);
        batch.Commit(_store.Applied);
        return values;
    }

    private IReadOnlyList<KeyValue> List(int limit)
    {
        using MvccReadTransaction view = _store.BeginRead();
        return view.Range(new RangeQuery { Key = Zero, RangeEnd = Zero, Limit = limit }).Items;
    }
}
