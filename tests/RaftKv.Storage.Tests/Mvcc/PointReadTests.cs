using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Reads of one key without a transaction.</summary>
public class PointReadTests
{
    private static readonly MvccOptions Options = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20 };

    [Fact]
    public void A_point_read_returns_the_same_version_as_a_transaction()
    {
        SplittableRandom random = new(1);
        using MvccStore store = MvccStore.Open(new SimulatedDisk(random.Fork("disk")).Root, Options);
        // Some values are too large to be inline.
        MvccScenario scenario = new(random.Fork("scenario"), 60, 600);
        for (int round = 0; round < 60; round++)
        {
            scenario.Batch(store);
            using MvccReadTransaction view = store.BeginRead();
            byte[] key = scenario.Key();
            Assert.Equal(view.Get(key) is { } expected ? Text(expected) : "none", store.TryGet(key, out KeyValueEntry found) ? Text(found) : "none");
        }
    }

    [Fact]
    public void A_point_read_allocates_only_its_result()
    {
        using MvccStore store = Filled();
        store.TryGet("key"u8, out _);
        long before = GC.GetAllocatedBytesForCurrentThread();
        store.TryGet("key"u8, out KeyValueEntry found);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        Assert.Equal(256, found.Value.Length);
        Assert.InRange(allocated, 256, 300);
    }

    // Uses more threads than there are initial reader slots. Each thread must get its own reader.
    [Fact]
    public void Many_threads_read_at_once_while_batches_are_committed()
    {
        using MvccStore store = Filled();
        Parallel.For(0, 2000, new ParallelOptions { MaxDegreeOfParallelism = 40 }, i =>
        {
            if (i % 50 == 0)
                Put(store, (byte)i);
            Assert.True(store.TryGet("key"u8, out KeyValueEntry found));
            Assert.Equal(-1, found.Value.Span.IndexOfAnyExcept(found.Value.Span[0]));
        });
        Assert.Empty(store.Check().Defects);
    }

    [Fact]
    public void A_point_read_on_a_closed_store_throws()
    {
        MvccStore store = Filled();
        store.Dispose();
        Assert.Throws<ObjectDisposedException>(() => store.TryGet("key"u8, out _));
    }

    private static MvccStore Filled()
    {
        MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, Options);
        Put(store, 7);
        return store;
    }

    private static void Put(MvccStore store, byte fill)
    {
        byte[] value = new byte[256];
        value.AsSpan().Fill(fill);
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.Put("key"u8, value);
        batch.Commit(default);
    }

    private static string Text(KeyValue found) =>
        $"{Hex(found.Key)} {Hex(found.Value)} {found.CreateRevision} {found.ModRevision} {found.Version} {found.Lease}";

    private static string Text(KeyValueEntry found) =>
        $"{Hex(found.Key)} {Hex(found.Value)} {found.CreateRevision} {found.ModRevision} {found.Version} {found.Lease}";

    private static string Hex(ReadOnlyMemory<byte> bytes) => Convert.ToHexString(bytes.Span);
}
