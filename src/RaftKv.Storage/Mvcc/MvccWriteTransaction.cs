using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A batch of commands that is committed atomically. Only one can be open at a time. <see cref="BeginCommand"/> starts a command, and each command
/// that changes something gets its own revision. Reads include the batch's own changes.
/// </summary>
/// <remarks>
/// If a change throws, dispose the transaction to roll it back. Puts are buffered until the batch reads, makes another kind of change or commits, so
/// a put's error may be thrown by that later call.
/// </remarks>
public sealed class MvccWriteTransaction : IDisposable
{
    private readonly MvccStore _mvccStore;
    private readonly TreeStore _treeStore;
    private readonly TreeTransaction _transaction;
    private readonly VersionReader _versionReader;
    private long _commandRevision;
    private int _nextSubRevision;
    private int _lastLoadedSubRevision = -1;    // the order of the last version that this batch loaded
    private bool _hasEnded;

    internal MvccWriteTransaction(MvccStore mvccStore, TreeStore treeStore)
    {
        _mvccStore = mvccStore;
        _treeStore = treeStore;
        _transaction = treeStore.BeginWrite();
        mvccStore.VersionWriter.PendingPuts.Clear();     // a batch that failed may have left buffered puts
        mvccStore.VersionWriter.TransientMatcher.Rules = [];
        mvccStore.VersionWriter.LeasesWithDetachedKeys = null;
        _versionReader = new VersionReader(treeStore, _transaction.Reader, _transaction.Trees, _transaction.MetaFields);
        BeginCommand();
    }

    internal TreeTransaction TreeTransaction => _transaction;

    /// <summary>The number of puts in this batch.</summary>
    internal long PutCount { get; private set; }

    /// <summary>The leases that have lost a key in this batch, or null. Read it before the commit.</summary>
    internal IReadOnlyCollection<long>? LeasesWithDetachedKeys
    {
        get
        {
            ApplyBufferedPuts();
            return _mvccStore.VersionWriter.LeasesWithDetachedKeys;
        }
    }

    /// <summary>A reader that includes the batch's changes so far.</summary>
    internal VersionReader VersionReader
    {
        get
        {
            ApplyBufferedPuts();
            return _versionReader;
        }
    }

    /// <summary>The newest revision, this batch included; it grows with the first change of a command.</summary>
    public long Revision => _versionReader.Revision;

    /// <summary>The compacted revision, this batch included; 0 when nothing was compacted.</summary>
    public long CompactedRevision => _versionReader.CompactedRevision;

    /// <summary>The number of changes that the current command has made.</summary>
    public int CommandChanges => _nextSubRevision;

    /// <summary>Begins the next command: its first change takes the next revision.</summary>
    public void BeginCommand()
    {
        _commandRevision = Revision + 1;
        _nextSubRevision = 0;
    }

    /// <summary>Puts a value.</summary>
    /// <param name="key">The key: 1 to <see cref="MvccStore.KeyBytesMax"/> bytes.</param>
    /// <param name="value">The value, up to <see cref="MvccStore.ValueBytesMax"/> bytes.</param>
    /// <param name="lease">The ID of the lease to attach the key to, replacing its current lease; 0 for none.</param>
    /// <returns>The revision of the command.</returns>
    /// <exception cref="ArgumentException">A limit is exceeded; nothing was changed.</exception>
    /// <exception cref="StorageFullException">There is no space for this put or an earlier one. Dispose the batch.</exception>
    public long Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease = 0)
    {
        ThrowIfEnded();
        MvccStore.ValidateKeyAndValueSize(key, value);
        if (!_mvccStore.VersionWriter.PendingPuts.HasRoom(key.Length, value.Length))
            ApplyBufferedPuts();
        long revision = AllocateRevision(out int subRevision);
        _mvccStore.VersionWriter.Put(_transaction, key, value, lease, revision, subRevision);
        PutCount++;
        return revision;
    }

    /// <summary>
    /// Imports a version or a deletion from another store, with its original revision and order. Load versions in that order, and not in the middle
    /// of a command. A key's first loaded version keeps its create revision and version number. Loading the deletion of a missing key only raises the
    /// revision.
    /// </summary>
    /// <exception cref="ArgumentException">The version is not newer than the store's content, or exceeds a limit. Nothing was changed.</exception>
    /// <exception cref="StorageFullException">There is no space for this version or an earlier one. Dispose the batch.</exception>
    public void Load(in StoredVersion version)
    {
        ThrowIfEnded();
        MvccStore.ValidateKeyAndValueSize(version.Key, version.Value);
        if (version.Revision < Revision || (version.Revision == Revision && version.Order <= _lastLoadedSubRevision))
        {
            throw new ArgumentException("Versions must be loaded in ascending order, "
                + $"but a version of revision {version.Revision} follows one of revision {Revision}.", nameof(version));
        }
        if (version.IsDeletion)
        {
            VersionReader versionReader = VersionReader;
            _transaction.BeginChange(mayUseReserve: false);
            _mvccStore.KeyDeleter.DeleteFirstKeys(
                _transaction, versionReader, new KeyInterval(version.Key.ToArray(), default), 1, version.Revision, version.Order);
            _transaction.EndChange();
        }
        else
        {
            if (!_mvccStore.VersionWriter.PendingPuts.HasRoom(version.Key.Length, version.Value.Length))
                ApplyBufferedPuts();
            _mvccStore.VersionWriter.Put(_transaction, version.Key, version.Value, version.Lease, version.Revision, version.Order,
                new InitialKeyMetadata(version.CreateRevision, version.Version - 1));
        }
        _transaction.MetaFields[MvccMetaFieldIndex.RevisionMinusOne] = version.Revision - 1;
        _lastLoadedSubRevision = version.Order;
        BeginCommand();
    }

    /// <summary>Deletes every key of a range, written as in <see cref="RangeQuery"/>; one change per key, in key order.</summary>
    /// <param name="key">The key, or the start of the range.</param>
    /// <param name="rangeEnd">The exclusive end of the range, or empty for a single key.</param>
    /// <returns>The number of deleted keys.</returns>
    public long DeleteRange(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd = default)
    {
        long deletedCount = 0;
        int deletedInStep;
        do
        {
            deletedInStep = DeleteFirst(key, rangeEnd, int.MaxValue);
            deletedCount += deletedInStep;
        }
        while (deletedInStep > 0 && !rangeEnd.IsEmpty);
        return deletedCount;
    }

    /// <summary>
    /// Deletes the first keys of a range, so that you can do other work between the parts of a large deletion. Call it until it returns 0. All parts
    /// belong to the current command.
    /// </summary>
    /// <param name="key">The key, or the start of the range.</param>
    /// <param name="rangeEnd">The exclusive end of the range, or empty for a single key.</param>
    /// <param name="keysMax">The maximum number of keys to delete. The call may delete fewer, even if more remain.</param>
    /// <returns>How many keys were deleted; 0 when none is left.</returns>
    public int DeleteFirst(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd, int keysMax)
    {
        ThrowIfEnded();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(keysMax);
        VersionReader versionReader = VersionReader;
        _transaction.BeginChange(mayUseReserve: true);
        int deletedCount = _mvccStore.KeyDeleter.DeleteFirstKeys(
            _transaction, versionReader, new KeyInterval(key, rangeEnd), keysMax, _commandRevision, _nextSubRevision);
        _transaction.EndChange();
        if (deletedCount > 0)
            AllocateRevision(out _);
        _nextSubRevision += Math.Max(0, deletedCount - 1);
        return deletedCount;
    }

    /// <summary>The newest version of a key, this batch included.</summary>
    public KeyValue? Get(ReadOnlySpan<byte> key)
    {
        ThrowIfEnded();
        return VersionReader.Get(key);
    }

    /// <inheritdoc cref="VersionReader.GetMetadata"/>
    internal KeyMetadata GetMetadata(ReadOnlySpan<byte> key)
    {
        ThrowIfEnded();
        return VersionReader.GetMetadata(key);
    }

    /// <inheritdoc cref="VersionReader.TestKeys"/>
    internal bool? TestKeys(KeyInterval interval, bool readsValues, KeyPredicate test)
    {
        ThrowIfEnded();
        return VersionReader.TestKeys(interval, readsValues, test);
    }

    /// <summary>Reads a range, this batch included.</summary>
    public RangeResult Range(RangeQuery query)
    {
        ThrowIfEnded();
        return VersionReader.ExecuteRangeQuery(query);
    }

    /// <summary>The keys attached to a lease, in key order, this batch included.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> KeysOfLease(long lease)
    {
        ThrowIfEnded();
        return LeaseIndex.KeysOf(VersionReader, lease);
    }

    /// <summary>A page of the keys attached to a lease, in key order, this batch included; empty when there are no more.</summary>
    /// <param name="lease">The lease.</param>
    /// <param name="after">The last key of the page before; empty for the first page.</param>
    /// <param name="bytesMax">The page ends with the key that reaches this many bytes.</param>
    public IReadOnlyList<ReadOnlyMemory<byte>> KeysOfLease(long lease, ReadOnlySpan<byte> after, int bytesMax)
    {
        ThrowIfEnded();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(bytesMax);
        return LeaseIndex.KeysOf(VersionReader, lease, [.. after, 0], bytesMax);
    }

    /// <summary>Returns the blob with this name, or null if there is none. It sees this batch's uncommitted writes.</summary>
    public byte[]? GetBlob(ReadOnlySpan<byte> name)
    {
        ThrowIfEnded();
        _transaction.ThrowIfChangeFailed();
        return NamedBlobReader.Get(_versionReader, name);
    }

    /// <summary>Whether a blob exists. Unlike <see cref="GetBlob"/>, this copies nothing.</summary>
    internal bool HasBlob(ReadOnlySpan<byte> name)
    {
        ThrowIfEnded();
        _transaction.ThrowIfChangeFailed();
        return NamedBlobReader.Contains(_versionReader, name);
    }

    /// <summary>Lists the named blobs with a name prefix, in name order, including this batch's changes.</summary>
    /// <param name="prefix">The name prefix, or empty for all blobs.</param>
    /// <param name="after">The last name of the previous page, or empty for the first page.</param>
    /// <param name="blobsMax">The maximum number of blobs to return.</param>
    public IReadOnlyList<NamedBlob> ListBlobs(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> after, int blobsMax)
    {
        ThrowIfEnded();
        _transaction.ThrowIfChangeFailed();
        return NamedBlobReader.List(_versionReader, prefix, after, blobsMax);
    }

    /// <summary>Puts a named blob: published with the batch, without a revision. Names have 1 to 128 bytes.</summary>
    public void PutBlob(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        ThrowIfEnded();
        if (name.Length is 0 or > MvccStore.BlobNameBytesMax)
            throw new ArgumentException($"A blob's name must be 1 to {MvccStore.BlobNameBytesMax} bytes long.", nameof(name));
        _mvccStore.BlobWriter.PutBlob(_transaction, name, value);
    }

    /// <summary>Deletes a named blob if there is one.</summary>
    public void DeleteBlob(ReadOnlySpan<byte> name)
    {
        ThrowIfEnded();
        _mvccStore.BlobWriter.DeleteBlob(_transaction, name);
    }

    /// <summary>
    /// Specifies values to omit from the history, for the rest of this batch. When such a value is replaced or deleted, the history keeps its version
    /// with an empty value.
    /// </summary>
    /// <param name="values">The values to omit, replacing any earlier list. Do not modify the list afterward.</param>
    public void DropOldValues(IReadOnlyList<TransientValues> values)
    {
        ThrowIfEnded();
        ArgumentNullException.ThrowIfNull(values);
        ApplyBufferedPuts();
        _mvccStore.VersionWriter.TransientMatcher.Rules = values;
    }

    /// <summary>
    /// Makes all revisions before the given one unreadable. <see cref="MvccStore.Tidy"/> reclaims their space. The revision does not change.
    /// </summary>
    /// <returns>
    /// <see cref="RevisionStatus.Compacted"/> if the revision is already compacted, or <see cref="RevisionStatus.Future"/> if it does not exist yet.
    /// In both cases nothing was changed.
    /// </returns>
    public RevisionStatus Compact(long revision)
    {
        ThrowIfEnded();
        if (revision <= CompactedRevision)
            return RevisionStatus.Compacted;
        if (revision > Revision)
            return RevisionStatus.Future;
        _transaction.MetaFields[MvccMetaFieldIndex.CompactedRevision] = revision;
        return RevisionStatus.Ok;
    }

    /// <summary>
    /// Increases the revision without making a change. Call it between commands. Use it when this store replaces one that had reached a higher
    /// revision, so that no revision number is reused.
    /// </summary>
    /// <param name="count">The number of revisions to skip; at least 1.</param>
    public void SkipRevisions(long count)
    {
        ThrowIfEnded();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        _transaction.MetaFields[MvccMetaFieldIndex.RevisionMinusOne] = checked(_transaction.MetaFields[MvccMetaFieldIndex.RevisionMinusOne] + count);
        BeginCommand();
    }

    /// <summary>
    /// Upgrades the file format, starting with this batch. The upgrade is durable with the next checkpoint, and cannot be undone. Releases that do
    /// not know the format reject the file. If the store already has the format, the call does nothing.
    /// </summary>
    /// <remarks>
    /// A new store has format 2, which every release can read. In format 4, an overwrite writes a third of the bytes or less. In format 5, large
    /// values are compressed and share pages. Writes and <see cref="MvccStore.Tidy"/> convert existing data gradually. If you send stores to other
    /// machines (<see cref="MvccStore.BeginBackup"/>), raise the format only after all of them can read it.
    /// </remarks>
    /// <param name="format">The format version: 2 to <see cref="MvccStore.NewestFormat"/>.</param>
    /// <exception cref="ArgumentOutOfRangeException">This release does not know the format; nothing was changed.</exception>
    public void RaiseFormat(int format)
    {
        ThrowIfEnded();
        ArgumentOutOfRangeException.ThrowIfLessThan(format, StoreFormatVersion.PreviousVersionsInHistory);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(format, MvccStore.NewestFormat);
        if (format <= _versionReader.FormatVersion)
            return;
        ApplyBufferedPuts();
        long[] metaFields = _transaction.MetaFields;
        metaFields[MetaPage.FormatVersionFieldIndex] = format;
        metaFields[MetaPage.HasUnpackedValuesFieldIndex] = format == StoreFormatVersion.PackedValues && _transaction.OverflowPageCount > 0 ? 1 : 0;
        // The sweep's meta fields have a different meaning in the new format, so restart the sweep.
        metaFields[MvccMetaFieldIndex.SweepTargetRevision] = metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision];
        metaFields[MvccMetaFieldIndex.SweepCursorRevision] = metaFields[MvccMetaFieldIndex.SweepCursorSubRevision] = 0;
    }

    /// <summary>Makes the batch visible to new readers. The batch becomes durable with the next checkpoint.</summary>
    /// <param name="applied">The log position that the batch includes. Without a log, pass <see cref="MvccStore.Applied"/>.</param>
    /// <exception cref="StorageFullException">There is no space for the buffered puts. Nothing was committed; dispose the batch.</exception>
    /// <exception cref="StorageCorruptException">A page that a put needs is damaged. Nothing was committed; dispose the batch.</exception>
    public void Commit(StorePosition applied)
    {
        ThrowIfEnded();
        ApplyBufferedPuts();
        _transaction.MetaFields[MvccMetaFieldIndex.AppliedTerm] = applied.Term;
        _transaction.MetaFields[MvccMetaFieldIndex.AppliedIndex] = applied.Index;
        _treeStore.Commit(_transaction);
        _hasEnded = true;
    }

    /// <summary>Rolls back the batch, unless it was committed.</summary>
    public void Dispose()
    {
        if (_hasEnded)
            return;
        _hasEnded = true;
        _treeStore.Rollback(_transaction);
    }

    // Applies the buffered puts. It must run before any other read or change; see PutBuffer.
    private void ApplyBufferedPuts()
    {
        _transaction.ThrowIfChangeFailed();
        _mvccStore.VersionWriter.ApplyBufferedPuts(_transaction);
    }

    private long AllocateRevision(out int subRevision)
    {
        subRevision = _nextSubRevision++;
        _transaction.MetaFields[MvccMetaFieldIndex.RevisionMinusOne] = _commandRevision - 1;
        return _commandRevision;
    }

    private void ThrowIfEnded() => ObjectDisposedException.ThrowIf(_hasEnded, this);
}
