using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Builds stores with large values for the tests of format 5.</summary>
internal static class PackedStores
{
    public static MvccStore Open(SimulatedDisk disk, int format = StoreFormatVersion.PackedValues, MvccOptions? options = null)
    {
        MvccStore store = MvccStore.Open(disk.Root, options ?? new MvccOptions());
        Write(store, batch => batch.RaiseFormat(format));
        return store;
    }

    public static byte[] Key(int number) => [(byte)'k', (byte)(number >> 8), (byte)number];

    /// <summary>Returns random bytes. In a compressible value, the second half is zero.</summary>
    public static byte[] Value(int number, int length, bool isCompressible = false)
    {
        var value = new byte[length];
        new SplittableRandom((ulong)number).NextBytes(value.AsSpan(0, isCompressible ? length / 2 : length));
        return value;
    }

    public static void Write(MvccStore store, Action<MvccWriteTransaction> write)
    {
        using MvccWriteTransaction batch = store.BeginWrite();
        write(batch);
        batch.Commit(store.Applied);
    }

    public static void Put(MvccStore store, IEnumerable<int> numbers, Func<int, byte[]> value)
    {
        foreach (int[] some in numbers.Chunk(50))
        {
            Write(store, batch => Array.ForEach(some, number =>
            {
                batch.BeginCommand();
                batch.Put(Key(number), value(number));
            }));
        }
    }

    public static void Compact(MvccStore store)
    {
        Write(store, batch => batch.Compact(batch.Revision));
        Tidy(store);
    }

    /// <summary>Runs maintenance and checkpoints until neither is due.</summary>
    public static void Tidy(MvccStore store)
    {
        do
        {
            while (store.Tidy())
            {
            }
            store.Checkpoint();
        }
        while (store.TidyDue || store.CheckpointDue);
    }

    public static long FragmentCount(MvccStore store) => store.TreeStore.CurrentState.Trees[MetaPage.FragmentTreeId].EntryCount;

    /// <summary>Checks the store, and that it has exactly the keys from 0 up to a count, with the given values.</summary>
    public static void AssertValues(MvccStore store, int count, Func<int, byte[]> value)
    {
        Assert.Empty(store.Check().Defects);
        using MvccReadTransaction view = store.BeginRead();
        IReadOnlyList<KeyValue> items = view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] }).Items;
        Assert.Equal(count, items.Count);
        for (int number = 0; number < count; number++)
            Assert.True(items[number].Value.Span.SequenceEqual(value(number)), $"the value of key {number}");
    }
}
