using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Writes a new store file from the entries of a <see cref="DumpEntryScanner"/>. Its pages contain nothing but those entries.</summary>
/// <remarks>The file is a valid store only after <see cref="FlushAndClose"/>, so the caller must give it a temporary name.</remarks>
internal sealed class StoreFileBuilder : IDisposable
{
    // All pages are written by bulk loaders, which bypass the cache.
    private const long CacheBytes = 1 << 20;
    private const int WriteBackIntervalBytes = 4 << 20;

    private readonly TreeStore _store;
    private readonly TreeTransaction _transaction;
    private readonly FragmentBulkLoader _fragmentLoader;
    private readonly byte[] _cellBuffer;
    private TreeBulkLoader? _treeLoader;
    private long _writeBackOffset;
    private bool _isTransactionOpen = true;

    /// <summary>Creates the file, and replaces any leftover of an earlier attempt.</summary>
    public StoreFileBuilder(IStorageDirectory directory, string name, DumpHeader header)
    {
        using (IStorageFile file = AtomicFileWriter.CreateTemporary(directory, name))
            StoreFileMetaPages.WriteEmptyStore(file, header.PageSizeBytes);
        _store = TreeStore.OpenExisting(directory, name, CacheBytes);
        _transaction = _store.BeginWrite();
        header.MetaFields.CopyTo(_transaction.MetaFields);
        _transaction.MetaFields[MvccMetaFieldIndex.EmbeddedVersionCount] = _transaction.MetaFields[MetaPage.HasUnpackedValuesFieldIndex] = 0;
        _store.Writer.ValueWriter.FragmentLoader = _fragmentLoader = new FragmentBulkLoader(_store.PageManager, _transaction);
        _cellBuffer = new byte[header.PageSizeBytes];
    }

    /// <summary>The tree of the last entry, or <see cref="DumpEntry.EndMarkerTreeId"/> once all entries were added.</summary>
    public int CurrentTreeId { get; private set; } = MvccTreeId.Keys;

    /// <summary>Adds the entries of a block.</summary>
    /// <exception cref="InvalidDataException">An entry is invalid or out of order.</exception>
    public void Add(ReadOnlySpan<byte> entries)
    {
        while (!entries.IsEmpty)
        {
            DumpEntry entry = DumpEntry.ReadAndAdvance(ref entries);
            if (CurrentTreeId == DumpEntry.EndMarkerTreeId || entry.TreeId < CurrentTreeId
                || entry.TreeId is > MvccTreeId.Blobs and not DumpEntry.EndMarkerTreeId)
                throw new InvalidDataException($"the entries are out of order: tree {entry.TreeId} follows tree {CurrentTreeId}");
            if (entry.TreeId > CurrentTreeId)
                CompleteCurrentTree();
            CurrentTreeId = entry.TreeId;
            if (CurrentTreeId != DumpEntry.EndMarkerTreeId)
                Add(entry);
        }
        // The disk works while the next entries arrive, so the final flush has little left to do.
        IStorageFile file = _store.File.StorageFile;
        if (file.Length - _writeBackOffset < WriteBackIntervalBytes)
            return;
        file.BeginWriteBack(_writeBackOffset, file.Length - _writeBackOffset);
        _writeBackOffset = file.Length;
    }

    /// <summary>Makes the file durable, and closes it.</summary>
    public void FlushAndClose()
    {
        CompleteCurrentTree();
        _fragmentLoader.Complete();
        _store.Commit(_transaction);
        _isTransactionOpen = false;
        _fragmentLoader.Dispose();
        _store.Checkpoint();
        _store.Dispose();
    }

    /// <summary>Frees the disk space of an incomplete file. Its name is left alone, because a later attempt may already be using it.</summary>
    public void Discard() => _store.File.StorageFile.SetLength(0);

    public void Dispose()
    {
        _treeLoader?.Dispose();
        _treeLoader = null;
        if (_isTransactionOpen)
        {
            _fragmentLoader.Dispose();
            _store.Rollback(_transaction);
        }
        _isTransactionOpen = false;
        _store.Dispose();
    }

    private void CompleteCurrentTree()
    {
        _treeLoader?.Complete();
        _treeLoader?.Dispose();
        _treeLoader = null;
    }

    private void Add(in DumpEntry entry)
    {
        _treeLoader ??= new TreeBulkLoader(_store.PageManager, _transaction, CurrentTreeId);
        if (_treeLoader.EntryCount > 0 && entry.Key.SequenceCompareTo(_treeLoader.LastKey) <= 0)
            throw new InvalidDataException($"the keys of tree {CurrentTreeId} are out of order");
        if (!DumpEntryValidator.IsValid(entry, out bool embedsPreviousVersion))
            throw new InvalidDataException($"an entry of tree {CurrentTreeId} is malformed");
        int cellBytesMax = DumpEntryValidator.CellBytesMax(entry, _store.PageSizeBytes);
        bool isOverflow = entry.ValueHeader.Length + entry.Value.Length > cellBytesMax;
        int cellLength = entry.ValueHeader.Length + (isOverflow ? OverflowReference.SizeBytes : entry.Value.Length);
        if (cellLength > cellBytesMax)
            throw new InvalidDataException($"an entry of tree {CurrentTreeId} does not fit in a page");
        entry.ValueHeader.CopyTo(_cellBuffer);
        if (isOverflow)
            _store.Writer.WriteOutOfCellValue(_transaction, entry.Value).Write(_cellBuffer.AsSpan(entry.ValueHeader.Length));
        else
            entry.Value.CopyTo(_cellBuffer.AsSpan(entry.ValueHeader.Length));
        _treeLoader.Add(entry.Key, _cellBuffer.AsSpan(0, cellLength), isOverflow);
        _transaction.MetaFields[MvccMetaFieldIndex.EmbeddedVersionCount] += embedsPreviousVersion ? 1 : 0;
    }
}
