using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests that the dead versions of the write buffer are removed, although too few keys are buffered to start a merge.</summary>
public sealed class BufferedVersionCleanerTests : IDisposable
{
    private const int Keys = 4000;
    private const int HotKeys = Keys / 10;
    private const int ValueBytes = 100;

    private readonly SplittableRandom _random = new(1);
    private readonly SimulatedDisk _disk = new(new SplittableRandom(2));
    private readonly WorkloadStore _workload;
    private readonly long _loadedBytes;

    public BufferedVersionCleanerTests()
    {
        _workload = new WorkloadStore(_disk.Root);
        _workload.Write(Enumerable.Range(0, Keys).Select(key => ((long)key, ValueBytes)));
        _workload.Store.Checkpoint();
        _loadedBytes = _workload.Store.UsedBytes;
    }

    public void Dispose() => _workload.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public void Overwriting_a_working_set_does_not_grow_the_store(bool restarts)
    {
        for (int round = 0; round < 20; round++)
        {
            _workload.Write(Overwrites(1000));
            Assert.InRange(_workload.Store.UsedBytes, 0, _loadedBytes * 8 / 5);
            if (restarts)
                _workload.Restart();
        }
        _workload.AssertMatchesModel();
    }

    [Fact]
    public void The_buffer_is_bounded_even_if_maintenance_never_runs()
    {
        _workload.Write(Overwrites(20_000), tidies: false);

        Assert.InRange(_workload.BufferedVersionCount, 0, Keys + 1024);
        _workload.AssertMatchesModel();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_store_with_many_dead_versions_frees_them_without_a_write(bool isDiskFull)
    {
        LeakGenerations(30);
        _workload.Restart();
        Assert.True(_workload.Store.UsedBytes > 3 * _loadedBytes);
        if (isDiskFull)
            FillDisk();
        long usedBytesBefore = _workload.Store.UsedBytes;

        _workload.Idle();

        Assert.InRange(_workload.BufferedVersionCount, 0, 3 * 2 * HotKeys);
        Assert.InRange(usedBytesBefore - _workload.Store.UsedBytes, 2 * _loadedBytes, long.MaxValue);
        _workload.Write(Overwrites(100));
        _workload.AssertMatchesModel();
    }

    private IEnumerable<(long, int)> Overwrites(int count) =>
        Enumerable.Range(0, count).Select(_ => ((long)_random.Next(HotKeys) * (Keys / HotKeys), ValueBytes));

    // Builds what earlier releases left. The live versions are in the oldest generation, so they must all move before any space is freed.
    private void LeakGenerations(int count)
    {
        _workload.WriteBatch(Overwrites(5 * HotKeys));
        using MvccWriteTransaction batch = _workload.Store.BeginWrite();
        byte[] treeKey = new byte[BufferedVersionLookup.GenerationPrefixBytes + WorkloadStore.KeyBytes];
        for (int i = 0; i < count; i++)
        {
            BinaryPrimitives.WriteUInt32BigEndian(treeKey, (uint)++batch.TreeTransaction.MetaFields[MvccMetaFieldIndex.BufferGeneration]);
            for (int key = 1; key < Keys; key += Keys / HotKeys)
            {
                WorkloadStore.Key(key).CopyTo(treeKey, BufferedVersionLookup.GenerationPrefixBytes);
                batch.TreeTransaction.BeginChange(mayUseReserve: false);
                _workload.Store.TreeStore.Writer.Put(
                    batch.TreeTransaction, MvccTreeId.BufferedVersions, treeKey, new byte[ValueBytes], isOverflow: false);
                batch.TreeTransaction.EndChange();
            }
        }
        batch.Commit(default);
    }

    // Blobs take the free pages, until only the reserve is left.
    private void FillDisk()
    {
        _disk.CapacityBytes = _disk.UsedBytes;
        Assert.Throws<StorageFullException>(() =>
        {
            for (int blob = 0; blob < 100_000; blob++)
            {
                using MvccWriteTransaction batch = _workload.Store.BeginWrite();
                batch.PutBlob(WorkloadStore.Key(blob), new byte[ValueBytes]);
                batch.Commit(default);
            }
        });
    }
}
