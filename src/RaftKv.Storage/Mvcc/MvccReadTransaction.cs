using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A consistent view of the store as it was when the transaction began. Any number may be open beside the writer; none waits for it.
/// One thread at a time per transaction. An open one keeps pages that were replaced meanwhile from being used again.
/// </summary>
public sealed class MvccReadTransaction : IDisposable
{
    // Most stores are compacted all the time, so that nearly all versions have to be sorted: a million of them at once.
    private const long ReadSortBytesMax = 256L << 20;

    private readonly TreeStore _store;
    private readonly PageReader _reader;
    private readonly VersionReader _versions;
    private bool _ended;

    internal MvccReadTransaction(TreeStore store)
    {
        _store = store;
        _reader = store.BeginRead(out TreeState state);
        _versions = new VersionReader(store, _reader, state.Trees, state.Marks);
    }

    internal VersionReader Versions
    {
        get
        {
            ObjectDisposedException.ThrowIf(_ended, this);
            return _versions;
        }
    }

    /// <summary>The last log entry that this view includes.</summary>
    public StorePosition Applied => new(_versions.Marks[MvccMark.AppliedTerm], _versions.Marks[MvccMark.AppliedIndex]);

    /// <summary>The newest revision in this view.</summary>
    public long Revision => _versions.Revision;

    /// <summary>Reads before this revision are refused; 0 when nothing was compacted.</summary>
    public long CompactedRevision => _versions.CompactedRevision;

    /// <summary>The newest version of a key, or null.</summary>
    /// <exception cref="StorageCorruptException">A page on the way is damaged.</exception>
    public KeyValue? Get(ReadOnlySpan<byte> key) => Versions.Get(key);

    /// <summary>Copies the newest value of a key without allocating.</summary>
    /// <param name="key">The key.</param>
    /// <param name="destination">Receives the value, as much of it as fits only when all of it does.</param>
    /// <param name="length">Length of the value; larger than the destination when nothing was copied.</param>
    /// <returns>Whether the key exists.</returns>
    public bool TryGetValue(ReadOnlySpan<byte> key, Span<byte> destination, out int length)
    {
        VersionReader versions = Versions;
        length = 0;
        _reader.Pin();
        try
        {
            if (!versions.TryGetNewest(key, out VersionRecord record))
                return false;
            length = checked((int)record.ValueLength);
            if (length <= destination.Length)
                record.CopyValue(versions.Reader.File, destination);
            return true;
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Reads a range, also at an older revision.</summary>
    public RangeResult Range(RangeQuery query) => Versions.Range(query);

    /// <summary>A cursor over the newest versions; it stands nowhere until it is told to seek.</summary>
    public MvccCursor Cursor() => new(Versions);

    /// <summary>Reads changes of whole revisions in order.</summary>
    public ChangeBatch ReadChanges(ChangeQuery query)
    {
        VersionReader versions = Versions;
        _reader.Pin();
        try
        {
            return new ChangeReader(versions).Read(query);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Visits the changes in order, without their values.</summary>
    /// <param name="fromRevision">The first revision; not before the compacted one.</param>
    /// <param name="visit">Takes the changes. It must not use this view.</param>
    public void VisitChanges(long fromRevision, ChangeVisitor visit)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(fromRevision, CompactedRevision);
        ArgumentNullException.ThrowIfNull(visit);
        VersionReader versions = Versions;
        try
        {
            new ChangeWalk(versions, fromRevision).Visit(visit);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Tells about how many bytes of the file some revisions keep in use, which compacting the last of them would free.</summary>
    /// <param name="fromRevision">The first revision; after the compacted one.</param>
    /// <param name="bytesMax">The last revision is the one that reaches this many bytes, or the newest.</param>
    /// <param name="nextRevision">The revision after the last one.</param>
    public long MeasureHistory(long fromRevision, long bytesMax, out long nextRevision)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(fromRevision, CompactedRevision);
        VersionReader versions = Versions;
        try
        {
            return new ChangeWalk(versions, fromRevision).Measure(bytesMax, out nextRevision);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>The keys attached to a lease, in key order.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> KeysOfLease(long lease) => LeaseIndex.KeysOf(Versions, lease);

    /// <summary>A named blob stored with the batches, or null.</summary>
    public byte[]? GetBlob(ReadOnlySpan<byte> name) => BlobIndex.Get(Versions, name);

    /// <summary>The named blobs whose names begin with a prefix, in the order of their names.</summary>
    /// <param name="prefix">What the names begin with; empty for all.</param>
    /// <param name="after">The name after which the list begins, for the next page; empty for the beginning.</param>
    /// <param name="blobsMax">Most blobs to return.</param>
    public IReadOnlyList<NamedBlob> ListBlobs(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> after, int blobsMax) =>
        BlobIndex.List(Versions, prefix, after, blobsMax);

    /// <summary>
    /// Reads every version of the view in the order of revisions: what keys had at the compacted revision, then all changes since. Loaded into
    /// another store by <see cref="MvccWriteTransaction.Load"/>, they make an equal one.
    /// </summary>
    /// <param name="visit">Takes the versions.</param>
    /// <exception cref="StorageCorruptException">A page on the way is damaged.</exception>
    public void ReadVersions(VersionVisitor visit) => ReadVersions(visit, ReadSortBytesMax);

    /// <inheritdoc cref="ReadVersions(VersionVisitor)"/>
    /// <param name="visit">Takes the versions.</param>
    /// <param name="sortBytesMax">Memory for sorting the compacted versions. With less, the keys are gone through more often.</param>
    public void ReadVersions(VersionVisitor visit, long sortBytesMax) => ReadVersions(
        visit, (versions, visitor) => new VersionWalk(versions, sortBytesMax).Walk(versions.CompactedRevision, versions.Revision, visitor));

    /// <summary>Reads the versions that changes made, deletions included, in order and in parts that may end inside a revision.</summary>
    /// <param name="revision">The revision of the first change; after the compacted one.</param>
    /// <param name="order">Its order within that revision, or one after the last there.</param>
    /// <param name="bytesMax">The part ends with the change that reaches this many bytes of keys and values.</param>
    /// <param name="visit">Takes the versions; none when no change is left.</param>
    /// <exception cref="StorageCorruptException">A page on the way is damaged.</exception>
    public void ReadVersionsFrom(long revision, int order, long bytesMax, VersionVisitor visit)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(revision, CompactedRevision);
        ReadVersions(visit, (versions, visitor) =>
        {
            ChangeScan scan = new(versions);
            long bytes = 0;
            for (bool found = scan.SeekAtLeast(revision, order); found; found = bytes < bytesMax && scan.MoveNext())
            {
                VersionRecord version = scan.Version;
                bytes += scan.Key.Length + version.ValueLength;
                visitor(scan.Key, version);
            }
        });
    }

    /// <summary>
    /// Reads the versions that <see cref="ReadVersions(VersionVisitor)"/> reads, in the order in which they lie. That takes a fraction of the time
    /// and no memory, for who sorts them anyway; one may come twice.
    /// </summary>
    /// <param name="visit">Takes the versions.</param>
    /// <exception cref="StorageCorruptException">A page on the way is damaged.</exception>
    public void ReadVersionsUnsorted(VersionVisitor visit) => ReadVersions(
        visit, static (versions, visitor) => new UnsortedVersions(versions).Walk(visitor));

    /// <summary>
    /// CRC-32C over the history up to a revision as etcd's HashKV computes it: equal on stores with equal history, whatever their
    /// layout and however far each has got in removing what is compacted.
    /// </summary>
    /// <param name="revision">The revision; 0 or less: the newest.</param>
    /// <param name="hash">The hash.</param>
    public RevisionStatus TryHash(long revision, out uint hash) => TryHash(revision, [], out hash);

    /// <summary>The same for a store that drops old values (<see cref="MvccWriteTransaction.DropOldValues"/>).</summary>
    /// <param name="revision">The revision; 0 or less: the newest.</param>
    /// <param name="transient">These values are left out, for whether they are there depends on later revisions.</param>
    /// <param name="hash">The hash.</param>
    public RevisionStatus TryHash(long revision, IReadOnlyList<TransientValues> transient, out uint hash) =>
        TryHash(revision, transient, long.MaxValue, out hash);

    /// <summary>The same within a bound on memory.</summary>
    /// <param name="revision">The revision; 0 or less: the newest.</param>
    /// <param name="transient">These values are left out.</param>
    /// <param name="memoryBytesMax">
    /// The most memory for sorting; no more than 384 MiB are used. A version takes 48 bytes, and those that do not fit take further passes.
    /// </param>
    /// <param name="hash">The hash.</param>
    public RevisionStatus TryHash(long revision, IReadOnlyList<TransientValues> transient, long memoryBytesMax, out uint hash)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(memoryBytesMax);
        VersionReader versions = Versions;
        _reader.Pin();
        try
        {
            RevisionHash hashing = new(versions, memoryBytesMax) { Transient = new(_store.File) { Rules = transient } };
            return hashing.TryCompute(revision, out hash);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>
    /// SHA-256 over a slice of the view: the newest version of each key, then the history above the compacted revision. Equal on stores
    /// with equal history, whatever their layout and however far each has got in removing what is compacted.
    /// </summary>
    /// <param name="from">Where the slice begins: empty, or what a slice of any view of any store named as the next.</param>
    /// <param name="bytesMax">About how many bytes of keys and values; one entry at least.</param>
    /// <param name="next">Where the next slice begins; empty when this was the last one.</param>
    /// <exception cref="StorageCorruptException">A page on the way is damaged.</exception>
    public byte[] HashSlice(ReadOnlySpan<byte> from, long bytesMax, out byte[] next)
    {
        VersionReader versions = Versions;
        _reader.Pin();
        try
        {
            using SliceHash hash = new(versions, bytesMax);
            return hash.Compute(from, out next);
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Ends the view.</summary>
    public void Dispose()
    {
        if (_ended)
            return;
        _ended = true;
        _store.EndRead(_reader);
    }

    private void ReadVersions(VersionVisitor visit, Action<VersionReader, VersionWalk.Visitor> walk)
    {
        ArgumentNullException.ThrowIfNull(visit);
        VersionReader versions = Versions;
        byte[] scratch = [];
        _reader.Pin();
        try
        {
            walk(versions, (ReadOnlySpan<byte> key, in VersionRecord version) =>
            {
                int length = checked(key.Length + (int)version.ValueLength);
                Span<byte> copy = Scratch.Reserve(ref scratch, length).AsSpan(0, length);
                key.CopyTo(copy);
                version.CopyValue(versions.Reader.File, copy[key.Length..]);
                // The visitor may wait for a disk or a client. Within an access the writer would soon wait too, for memory.
                _reader.Unpin();
                visit(new StoredVersion
                {
                    Key = copy[..key.Length],
                    Value = copy[key.Length..],
                    Revision = version.ModRevision,
                    Order = version.Order,
                    CreateRevision = version.CreateRevision,
                    Version = version.Version,
                    Lease = version.Lease,
                });
                _reader.Pin();
            });
        }
        finally
        {
            _reader.Unpin();
        }
    }
}
