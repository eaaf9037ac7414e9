using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Fills a new store with versions and blobs, in any order. It rebuilds the revision and lease indexes from the versions, so the trees are consistent
/// whatever was lost.
/// </summary>
internal sealed class SalvagedStoreWriter : IDisposable
{
    private readonly bool _rebuildsRevisionsTree;
    private const long CacheBytes = 64 << 20;
    private const int EntriesPerBatch = 1000;

    private readonly TreeStore _store;
    private readonly byte[] _cellBuffer;
    private readonly byte[] _keyBuffer;
    private TreeTransaction _transaction;
    private bool _isTransactionOpen;
    private int _entryCount;

    /// <summary>Begins a copy.</summary>
    /// <param name="directory">The directory for the copy.</param>
    /// <param name="name">Name of its file.</param>
    /// <param name="sourceCheckpoint">The checkpoint that is copied. The copy has its page size and format.</param>
    /// <param name="rebuildsRevisions">
    /// Whether to rebuild the revisions tree from the versions. If false, the caller supplies it through <see cref="PutChange"/>.
    /// </param>
    public SalvagedStoreWriter(IStorageDirectory directory, string name, MetaPage sourceCheckpoint, bool rebuildsRevisions)
    {
        _rebuildsRevisionsTree = rebuildsRevisions;
        _store = TreeStore.Open(directory, name, sourceCheckpoint.PageSizeBytes, CacheBytes);
        _cellBuffer = new byte[sourceCheckpoint.PageSizeBytes];
        _keyBuffer = new byte[LeaseIndex.LeaseIdBytes + MvccStore.KeyBytesMax];
        _transaction = _store.BeginWrite();
        _transaction.MetaFields[MetaPage.FormatVersionFieldIndex] = sourceCheckpoint.MetaFields[MetaPage.FormatVersionFieldIndex];
        _isTransactionOpen = true;
    }

    /// <summary>Keys put so far.</summary>
    public long KeyCount => _transaction.Trees[MvccTreeId.Keys].EntryCount;

    public bool HasKey(ReadOnlySpan<byte> key)
    {
        _transaction.Reader.Pin();
        bool keyExists = TreePointReader.TryGet(_transaction.Reader, _transaction.Trees[MvccTreeId.Keys].Root, key, out _, out _);
        _transaction.Reader.Unpin();
        return keyExists;
    }

    public void PutKey(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, byte[]? overflowValue)
    {
        VersionRecord record = VersionRecord.Parse(value, overflowValue is not null);
        Put(MvccTreeId.Keys, key, value, overflowValue);
        RebuildRevisionsEntry(key, record);
        if (record.LeaseId != 0)
            Put(MvccTreeId.Leases, _keyBuffer.AsSpan(0, LeaseIndex.EncodeIndexKey(_keyBuffer, record.LeaseId, key)), default, null);
        CountEntryAndCommitIfDue();
    }

    public void PutHistory(ReadOnlySpan<byte> historyKey, ReadOnlySpan<byte> value, byte[]? overflowValue)
    {
        Put(MvccTreeId.History, historyKey, value, overflowValue);
        if (!value.IsEmpty)
            RebuildRevisionsEntry(
                _keyBuffer.AsSpan(0, HistoryKeyCodec.ReadUserKey(historyKey, _keyBuffer)), VersionRecord.Parse(value, overflowValue is not null));
        CountEntryAndCommitIfDue();
    }

    public void PutChange(ReadOnlySpan<byte> revisionKey, ReadOnlySpan<byte> value, byte[]? overflowValue)
    {
        Put(MvccTreeId.Revisions, revisionKey, value, overflowValue);
        CountEntryAndCommitIfDue();
    }

    public void PutBlob(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, byte[]? overflowValue)
    {
        Put(MvccTreeId.Blobs, name, value, overflowValue);
        CountEntryAndCommitIfDue();
    }

    /// <summary>Makes the copy durable with the given meta fields, and checks it.</summary>
    public CheckReport FlushAndCheck(long[] metaFields)
    {
        // Skip the last mark, which counts the copy's own overflow pages.
        metaFields.AsSpan(0, MetaPage.OverflowPageCountFieldIndex).CopyTo(_transaction.MetaFields);
        _transaction.MetaFields[MetaPage.HasUnpackedValuesFieldIndex] = 0;
        _store.Commit(_transaction);
        _isTransactionOpen = false;
        _store.Checkpoint();
        return new StoreIntegrityChecker(_store).Run();
    }

    private void RebuildRevisionsEntry(ReadOnlySpan<byte> key, in VersionRecord record)
    {
        if (!_rebuildsRevisionsTree)
            return;
        ChangeKind kind = record.IsDeletion ? ChangeKind.Delete : ChangeKind.Put;
        _transaction.BeginChange(mayUseReserve: false);
        RevisionsTreeEntry.PutWithoutPrevious(_store, _transaction, kind, key, record.ModRevision, record.SubRevision);
        _transaction.EndChange();
    }

    private void Put(int treeId, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, byte[]? overflowValue)
    {
        _transaction.BeginChange(mayUseReserve: false);
        if (overflowValue is not null)
        {
            value.CopyTo(_cellBuffer);
            _store.Writer.WriteOutOfCellValue(_transaction, overflowValue).Write(_cellBuffer.AsSpan(value.Length - OverflowReference.SizeBytes));
            value = _cellBuffer.AsSpan(0, value.Length);
        }
        _store.Writer.Put(_transaction, treeId, key, value, overflowValue is not null);
        _transaction.EndChange();
    }

    private void CountEntryAndCommitIfDue()
    {
        if (++_entryCount % EntriesPerBatch != 0)
            return;
        _store.Commit(_transaction);
        _isTransactionOpen = false;
        if (_store.Cache.DirtyPages.DirtyBytes > CacheBytes / 2)
            _store.Checkpoint();
        _transaction = _store.BeginWrite();
        _isTransactionOpen = true;
    }

    public void Dispose()
    {
        if (_isTransactionOpen)
            _store.Rollback(_transaction);
        _store.Dispose();
    }
}
