using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Pages;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>
/// Finds the keys that a damaged store can still read at one checkpoint. It skips the free list, whose damage alone would prevent opening the store.
/// </summary>
internal sealed class DamagedReader : IDisposable
{
    private readonly MvccStore _store;
    private readonly MvccReadTransaction _view;

    public DamagedReader(byte[] file, long index)
    {
        MetaPage meta = new[] { 0, MetaPage.MetaPageStrideBytes }.Select(offset => MetaPage.TryDecode(file.AsSpan(offset), "store.db", offset))
            .Single(meta => meta?.MetaFields[MvccMetaFieldIndex.AppliedIndex] == index)!;
        var alone = new MetaPage
        {
            PageSizeBytes = meta.PageSizeBytes,
            CheckpointSequence = meta.CheckpointSequence,
            TransactionId = meta.TransactionId,
            PageCount = meta.PageCount,
            FreeListHead = PagePointer.None,
            Trees = meta.Trees,
            MetaFields = meta.MetaFields,
        };
        file.AsSpan(0, 2 * MetaPage.MetaPageStrideBytes).Clear();
        alone.Encode(file.AsSpan((int)(meta.CheckpointSequence % 2) * MetaPage.MetaPageStrideBytes));
        var disk = new SimulatedDisk(new SplittableRandom(1));
        disk.WriteFile(MvccStore.FileName, file);
        _store = MvccStore.Open(disk.Root, new MvccOptions { CacheBytes = 1 << 20 });
        _view = _store.BeginRead();
    }

    public bool CanRead(ReadOnlySpan<byte> key)
    {
        try
        {
            return _view.Get(key) is not null;
        }
        catch (StorageCorruptException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        _view.Dispose();
        _store.Dispose();
    }
}
