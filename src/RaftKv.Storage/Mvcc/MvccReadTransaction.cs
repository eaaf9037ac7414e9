using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A consistent snapshot of the store. Any number of read transactions can be open, and they never wait for the writer. Use each from one thread at a
/// time. While a transaction is open, the pages that it can reach are not reused.
/// </summary>
public sealed class MvccReadTransaction : IDisposable
{
    // Enough to sort a million versions in one pass. Most stores compact continuously, so nearly all of their versions need sorting.
    private const long VersionSortMemoryBytesMax = 256L << 20;

    // An external sort needs room for its file, for the store that its versions go to, and for that store's log.
    private const int FreeBytesPerStoreByteMin = 3;

    // A store that is smaller than the memory for sorting is still sorted in several runs, so that it takes only a part of its size in memory.
    private const int SortRunsMin = 4;

    private readonly TreeStore _store;
    private readonly PageReader _reader;
    private readonly VersionReader _versionReader;
    private ExternalVersionSorter? _externalSorter;
    private bool _isDisposed;

    internal MvccReadTransaction(TreeStore store)
    {
        _store = store;
        _reader = store.BeginRead(out CommittedTreeState state);
        _versionReader = new VersionReader(store, _reader, state.Trees, state.MetaFields);
    }

    internal VersionReader VersionReader
    {
        get
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _versionReader;
        }
    }

    /// <summary>The last log entry that this view includes.</summary>
    public StorePosition Applied =>
        new(_versionReader.MetaFields[MvccMetaFieldIndex.AppliedTerm], _versionReader.MetaFields[MvccMetaFieldIndex.AppliedIndex]);

    /// <summary>The newest revision in this view.</summary>
    public long Revision => _versionReader.Revision;

    /// <summary>The oldest revision that can be read, or 0 if the store was never compacted.</summary>
    public long CompactedRevision => _versionReader.CompactedRevision;

    /// <summary>The newest version of a key, or null.</summary>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public KeyValue? Get(ReadOnlySpan<byte> key) => VersionReader.Get(key);

    /// <inheritdoc cref="VersionReader.GetMetadata"/>
    internal KeyMetadata GetMetadata(ReadOnlySpan<byte> key) => VersionReader.GetMetadata(key);

    /// <inheritdoc cref="VersionReader.TestKeys"/>
    internal bool? TestKeys(KeyInterval interval, bool readsValues, KeyPredicate test) => VersionReader.TestKeys(interval, readsValues, test);

    /// <summary>Copies the newest value of a key without allocating.</summary>
    /// <param name="key">The key.</param>
    /// <param name="destination">Receives the value. Nothing is copied if the value does not fit.</param>
    /// <param name="length">The length of the value, even if it does not fit.</param>
    /// <returns>Whether the key exists.</returns>
    public bool TryGetValue(ReadOnlySpan<byte> key, Span<byte> destination, out int length)
    {
        VersionReader versionReader = VersionReader;
        length = 0;
        _reader.Pin();
        try
        {
            if (!versionReader.TryGetNewest(key, out VersionRecord record))
                return false;
            length = checked((int)record.ValueLength);
            if (length <= destination.Length)
                record.CopyValue(versionReader.PageReader, versionReader.Trees, destination);
            return true;
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Reads a range, optionally at a past revision.</summary>
    public RangeResult Range(RangeQuery query) => VersionReader.ExecuteRangeQuery(query);

    /// <summary>Creates a cursor over the current keys. Call one of its seek methods first.</summary>
    public MvccCursor Cursor() => new(VersionReader);

    /// <summary>Reads changes of whole revisions in order.</summary>
    public ChangeBatch ReadChanges(ChangeQuery query)
    {
        VersionReader versionReader = VersionReader;
        _reader.Pin();
        try
        {
            return new ChangeReader(versionReader).Read(query);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Visits the changes in order, without their values.</summary>
    /// <param name="fromRevision">The first revision; not before the compacted one.</param>
    /// <param name="visit">Receives the changes. It must not use this transaction.</param>
    public void VisitChanges(long fromRevision, ChangeVisitor visit)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(fromRevision, CompactedRevision);
        ArgumentNullException.ThrowIfNull(visit);
        VersionReader versionReader = VersionReader;
        try
        {
            new ChangeMetadataWalker(versionReader, fromRevision).Visit(visit);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Estimates how many bytes of the file a sequence of revisions uses, which is the space that compacting them would free.</summary>
    /// <param name="fromRevision">The first revision; after the compacted one.</param>
    /// <param name="bytesMax">Stops after the revision that reaches this size, or after the newest revision.</param>
    /// <param name="nextRevision">The revision after the last one.</param>
    public long MeasureHistory(long fromRevision, long bytesMax, out long nextRevision)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(fromRevision, CompactedRevision);
        VersionReader versionReader = VersionReader;
        try
        {
            return new ChangeMetadataWalker(versionReader, fromRevision).EstimateHistoryBytes(bytesMax, out nextRevision);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>The keys attached to a lease, in key order.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> KeysOfLease(long lease) => LeaseIndex.KeysOf(VersionReader, lease);

    /// <summary>Whether any key is attached to a lease.</summary>
    internal bool HasKeysOfLease(long leaseId) => LeaseIndex.KeysOf(VersionReader, leaseId, bytesMax: 1).Count > 0;

    /// <summary>Counts the keys attached to a lease, up to a limit.</summary>
    internal int CountKeysOfLease(long leaseId, int keysMax) => LeaseIndex.KeysOf(VersionReader, leaseId, keysMax: keysMax).Count;

    /// <inheritdoc cref="LeaseIndex.VisitKeys"/>
    internal void VisitLeasedKeys(ulong firstLeaseId, ulong lastLeaseId, Action<long, ReadOnlySpan<byte>> visit) =>
        LeaseIndex.VisitKeys(VersionReader, firstLeaseId, lastLeaseId, visit);

    /// <summary>A named blob stored with the batches, or null.</summary>
    public byte[]? GetBlob(ReadOnlySpan<byte> name) => NamedBlobReader.Get(VersionReader, name);

    /// <summary>Lists the named blobs with a name prefix, in name order.</summary>
    /// <param name="prefix">The name prefix, or empty for all blobs.</param>
    /// <param name="after">The last name of the previous page, or empty for the first page.</param>
    /// <param name="blobsMax">The maximum number of blobs to return.</param>
    public IReadOnlyList<NamedBlob> ListBlobs(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> after, int blobsMax) =>
        NamedBlobReader.List(VersionReader, prefix, after, blobsMax);

    /// <inheritdoc cref="NamedBlobReader.SelectNames"/>
    internal List<T> SelectBlobNames<T>(ReadOnlySpan<byte> prefix, Func<ReadOnlySpan<byte>, T> convert) =>
        NamedBlobReader.SelectNames(VersionReader, prefix, convert);

    /// <summary>
    /// Reads all versions in revision order: first the keys as of the compacted revision, then all later changes. Passing them to
    /// <see cref="MvccWriteTransaction.Load"/> creates an identical store.
    /// </summary>
    /// <param name="visit">Receives the versions.</param>
    /// <param name="sortBytesMax">Memory for sorting the compacted versions. Less memory means more passes over the keys.</param>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public void ReadVersions(VersionVisitor visit, long sortBytesMax = VersionSortMemoryBytesMax) => ReadVersions(
        visit, (versionReader, visitor) =>
            new RevisionOrderVersionWalker(versionReader, sortBytesMax).Walk(versionReader.CompactedRevision, versionReader.Revision, visitor));

    /// <summary>
    /// Reads the versions that changes created, including deletions, in revision order. Each call reads one part, which may end inside a revision.
    /// </summary>
    /// <param name="revision">The revision of the first change; after the compacted one.</param>
    /// <param name="order">The first change's order within that revision. It may be one past the revision's last change.</param>
    /// <param name="bytesMax">The part ends with the change that reaches this many bytes of keys and values.</param>
    /// <param name="visit">Receives the versions. It is not called if no change remains.</param>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public void ReadVersionsFrom(long revision, int order, long bytesMax, VersionVisitor visit)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(revision, CompactedRevision);
        ReadVersions(visit, (versionReader, visitor) =>
        {
            ChangeCursor cursor = new(versionReader);
            long bytes = 0;
            for (bool hasChange = cursor.SeekAtLeast(revision, order); hasChange; hasChange = bytes < bytesMax && cursor.MoveNext())
            {
                VersionRecord version = cursor.Version;
                bytes += cursor.Key.Length + version.ValueLength;
                visitor(cursor.Key, version);
            }
        });
    }

    /// <summary>
    /// Reads the same versions as <see cref="ReadVersions(VersionVisitor, long)"/>, in storage order. This is much faster and needs no memory for
    /// sorting. A version may be returned twice.
    /// </summary>
    /// <param name="visit">Receives the versions.</param>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public void ReadVersionsUnsorted(VersionVisitor visit) => ReadVersions(
        visit, static (versionReader, visitor) => new StorageOrderVersionWalker(versionReader).Walk(visitor));

    /// <summary>
    /// Computes a CRC-32C of the history up to a revision, as etcd's HashKV does. Stores with the same history have the same hash, regardless of
    /// their page layout and their progress in removing compacted versions.
    /// </summary>
    /// <param name="revision">The revision; 0 or less: the newest.</param>
    /// <param name="hash">The hash.</param>
    public RevisionStatus TryHash(long revision, out uint hash) => TryHash(revision, [], long.MaxValue, out hash);

    /// <summary>Computes the hash of the history, within a memory limit.</summary>
    /// <param name="revision">The revision; 0 or less: the newest.</param>
    /// <param name="transient">
    /// The values to exclude, because their presence depends on later revisions (<see cref="MvccWriteTransaction.DropOldValues"/>).
    /// </param>
    /// <param name="memoryBytesMax">
    /// The memory limit for sorting; at most 384 MiB is used. Each version takes 48 bytes. If they do not all fit, they are sorted in a
    /// temporary file beside the store's, or in more passes if the disk has no room for it.
    /// </param>
    /// <param name="hash">The hash.</param>
    public RevisionStatus TryHash(long revision, IReadOnlyList<TransientValues> transient, long memoryBytesMax, out uint hash) =>
        TryHash(revision, transient, memoryBytesMax, onProgress: null, out hash);

    /// <summary>Computes the hash of the history, and reports each step. The callback may throw to abandon the hash.</summary>
    internal RevisionStatus TryHash(long revision, IReadOnlyList<TransientValues> transient, long memoryBytesMax, Action? onProgress, out uint hash)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(memoryBytesMax);
        VersionReader versionReader = VersionReader;
        _reader.Pin();
        try
        {
            EtcdHashKvCalculator hasher =
                new(_store, versionReader, memoryBytesMax) { TransientMatcher = new() { Rules = transient }, OnProgress = onProgress };
            return hasher.TryCompute(revision, out hash);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>
    /// Computes a SHA-256 of one slice of the store. The slices cover the current keys, and then the history after the compacted revision. Stores
    /// with the same history have the same hashes, regardless of their page layout and their progress in removing compacted versions.
    /// </summary>
    /// <param name="from">The start of the slice: empty, or the <paramref name="next"/> of an earlier call on any store.</param>
    /// <param name="bytesMax">The approximate size of the slice's keys and values. A slice has at least one entry.</param>
    /// <param name="next">Where the next slice begins; empty when this was the last one.</param>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public byte[] HashSlice(ReadOnlySpan<byte> from, long bytesMax, out byte[] next) => HashSlice(from, bytesMax, out next, out _);

    /// <summary>Computes the hash of a slice, and counts the work.</summary>
    internal byte[] HashSlice(ReadOnlySpan<byte> from, long bytesMax, out byte[] next, out HistoryScanCost historyCost)
    {
        VersionReader versionReader = VersionReader;
        _reader.Pin();
        try
        {
            using MvccSliceHasher hasher = new(versionReader, bytesMax);
            byte[] digest = hasher.Compute(from, out next);
            historyCost = hasher.HistoryCost;
            return digest;
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>From now on, this transaction does not evict the application's pages from the cache (<see cref="ScanPageBuffer"/>).</summary>
    internal void BeginBackgroundScan() => _reader.BeginBackgroundScan();

    /// <summary>Ends the transaction.</summary>
    public void Dispose()
    {
        if (_isDisposed)
            return;
        _isDisposed = true;
        _store.EndRead(_reader);
        _externalSorter?.Dispose();
    }

    /// <summary>
    /// Begins a scan of the keys as of the compacted revision. Use it only while this transaction is open, and only one at a time for a store. If the
    /// disk has room, it sorts in a temporary file beside the store's. An unfinished scan leaves that file to the owner of the directory.
    /// </summary>
    internal CompactedVersionCursor ScanCompactedVersions(long sortBytesMax)
    {
        long storeBytes = _store.File.OffsetOf(_store.FreeList.PageCount);
        _externalSorter?.Dispose();
        _externalSorter = _store.Directory.MeasureFreeBytes() < FreeBytesPerStoreByteMin * storeBytes
            ? null
            : new ExternalVersionSorter(_store.Directory, (int)Math.Min(Math.Min(sortBytesMax, VersionSortMemoryBytesMax), storeBytes / SortRunsMin));
        return new CompactedVersionCursor(VersionReader, CompactedRevision, sortBytesMax, _externalSorter);
    }

    private void ReadVersions(VersionVisitor visit, Action<VersionReader, RevisionOrderVersionWalker.Visitor> walk)
    {
        ArgumentNullException.ThrowIfNull(visit);
        VersionReader versionReader = VersionReader;
        byte[] scratch = [];
        _reader.Pin();
        try
        {
            walk(versionReader, (ReadOnlySpan<byte> key, in VersionRecord version) =>
            {
                StoredVersion copy = versionReader.CopyToScratch(key, version, ref scratch);
                // Unpin during the callback, which may wait for a disk or a client. A long pin would make the writer wait for memory.
                _reader.Unpin();
                visit(copy);
                _reader.Pin();
            });
        }
        finally
        {
            _reader.Unpin();
        }
    }
}
