using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Writes versions in a write transaction, and keeps the trees consistent with each other.</summary>
/// <remarks>
/// A live key's newest version is in the keys tree, unless it is waiting. A version replaced after the compacted revision is stored with its change
/// in the revisions tree, or in the history tree. Tombstones are in the history tree. Each live key with a lease has an entry in the leases tree. In
/// format 2, changes carry no versions, and every retained version has an entry in the revisions tree.
/// </remarks>
internal sealed class VersionWriter(TreeStore store, BufferedVersionWriter buffered)
{
    // Uninitialized, because these buffers are always written before they are read.
    private readonly byte[] _record = GC.AllocateUninitializedArray<byte>(TreeLimits.CellBytesMax(store.PageSizeBytes));
    private readonly byte[] _previousValueBuffer = GC.AllocateUninitializedArray<byte>(TreeLimits.CellBytesMax(store.PageSizeBytes));
    private readonly PreviousVersionBuffer _previousVersions = new();
    private readonly RevisionEntryBuffer _changes = new(store);
    private byte[] _historyKey = [];
    private byte[] _historyEnd = [];
    private byte[] _leaseKey = [];

    /// <summary>Puts of the current batch that <see cref="ApplyPuts"/> has yet to apply.</summary>
    public PutBuffer Puts { get; } = new();

    /// <summary>Which versions lose their values when the current batch replaces or deletes them.</summary>
    public TransientValueMatcher TransientMatcher { get; } = new();

    /// <summary>The leases from which the current batch has removed a key. Null if there are none.</summary>
    public HashSet<long>? DetachedLeases { get; set; }

    /// <summary>Removes a key from the index of its lease.</summary>
    public void DetachFromLease(TreeTransaction transaction, long lease, ReadOnlySpan<byte> key)
    {
        store.Writer.Delete(transaction, MvccTreeId.Leases, LeaseKey(lease, key));
        (DetachedLeases ??= []).Add(lease);
    }

    /// <summary>Buffers a put until the next <see cref="ApplyPuts"/>, or applies it immediately if it is too large to buffer.</summary>
    public void Put(TreeTransaction transaction, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease, long revision, int subRevision,
        in InitialKeyMetadata origin = default)
    {
        if (PutBuffer.CanBuffer(key.Length, value.Length))
        {
            Puts.Add(key, value, lease, revision, subRevision, origin);
            return;
        }
        _previousVersions.Begin(1);
        bool isChainAnchor = PutVersion(transaction, 0, key, value, (lease, revision, subRevision), origin);
        _changes.Clear();
        PutRevision(transaction, 0, key, value.Length, (revision, subRevision), isChainAnchor);
        _changes.Flush(transaction);
    }

    /// <summary>
    /// Applies the buffered puts: first the versions in key order, and then the changes in revision order. It must run before any other read or
    /// change.
    /// </summary>
    public void ApplyPuts(TreeTransaction transaction)
    {
        if (Puts.Count == 0)
            return;
        _previousVersions.Begin(Puts.Count);
        foreach (PutBuffer.SortEntry sorted in Puts.Sort())
        {
            ref PendingPut put = ref Puts[sorted.Index];
            bool isChainAnchor = PutVersion(transaction, sorted.Index, Puts.Key(put), Puts.Value(put), (put.Lease, put.Revision, put.SubRevision),
                put.Origin);
            put = put with { IsChainAnchor = isChainAnchor };
        }
        _changes.Clear();
        for (int i = 0; i < Puts.Count; i++)
        {
            ref PendingPut put = ref Puts[i];
            PutRevision(transaction, i, Puts.Key(put), put.ValueLength, (put.Revision, put.SubRevision), put.IsChainAnchor);
        }
        _changes.Flush(transaction);
        _previousVersions.End();
        Puts.Clear();
    }

    private void PutRevision(TreeTransaction transaction, int putIndex, ReadOnlySpan<byte> key, int valueLength, (long Revision, int Order) position,
        bool isChainAnchor)
    {
        ReadOnlySpan<byte> previousVersion = _previousVersions[putIndex];
        if (UsesEmbeddingFormat(transaction) && !_previousVersions.IsInHistory(putIndex) && CanEmbedPrevious(key, previousVersion.Length))
        {
            _changes.Add(transaction, (ChangeKind.Put, isChainAnchor), key, position, previousVersion, _previousVersions.IsOverflow(putIndex));
            transaction.MetaFields[MvccMetaField.EmbeddedVersionCount] += previousVersion.IsEmpty ? 0 : 1;
        }
        else
        {
            _changes.Flush(transaction);
            transaction.BeginChange(usesReserve: false);
            RevisionEntry.Put(store, transaction, ChangeKind.Put, key, position.Revision, position.Order);
            transaction.EndChange();
        }
        // Count the replaced version too, because it is written again, which takes as long as a put.
        transaction.WrittenBytes += key.Length + valueLength + previousVersion.Length;
    }

    // Writes a key's new version. Returns true if that version is a chain anchor.
    private bool PutVersion(TreeTransaction transaction, int putIndex, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value,
        (long Lease, long Revision, int Order) metadata, in InitialKeyMetadata origin)
    {
        transaction.BeginChange(usesReserve: false);
        // An inline value must also fit in a cell of the history tree, where it may move when it is superseded.
        int capacity = Math.Min(TreeLimits.InlineValueBytesMax(store.PageSizeBytes, key.Length),
            TreeLimits.InlineValueBytesMax(store.PageSizeBytes, HistoryKeyCodec.Length(key.Length)));
        bool isOverflow = VersionRecord.HeaderBytesMax + value.Length > capacity;
        ValueReference reference = isOverflow ? store.Writer.WriteValue(transaction, value) : default;
        bool shouldBuffer = Find(transaction, key, mayBuffer: !isOverflow, out bool exists, out VersionRecord old);
        var record = new VersionRecord
        {
            ModRevision = metadata.Revision,
            SubRevision = metadata.Order,
            CreateRevision = exists ? old.CreateRevision : origin.CreateRevision != 0 ? origin.CreateRevision : metadata.Revision,
            Version = (exists ? old.Version : origin.PriorVersionCount) + 1,
            Lease = metadata.Lease,
        };
        int length = WriteRecord(record, value, isOverflow, reference);
        if (shouldBuffer)
            buffered.Put(transaction, key, _record.AsSpan(0, length));
        else
            store.Writer.PutAtFoundPosition(key, _record.AsSpan(0, length), isOverflow);
        if (exists)
            Supersede(transaction, putIndex, key, old);
        bool isChainAnchor = record.Version % VersionFinder.VersionsPerChainAnchor == 0 && _previousVersions.IsBuffered(putIndex);
        if (isChainAnchor)
            PutHistory(transaction, key, metadata.Revision, metadata.Order, length: 0, isOverflow: false);
        if (metadata.Lease != 0)
            store.Writer.Put(transaction, MvccTreeId.Leases, LeaseKey(metadata.Lease, key), default, isOverflow: false);
        transaction.EndChange();
        return isChainAnchor;
    }

    // Finds a key's newest version. Returns true if the new version should wait outside the leaf. Otherwise it makes the leaf writable for the put.
    private bool Find(TreeTransaction transaction, ReadOnlySpan<byte> key, bool mayBuffer, out bool exists, out VersionRecord old)
    {
        bool isBuffered = BufferedVersionLookup.TryGet(transaction.Reader, transaction.Trees, key, out ReadOnlySpan<byte> found);
        bool shouldBuffer = mayBuffer && (isBuffered || buffered.ShouldBuffer(transaction, key, out found));
        exists = isBuffered || shouldBuffer;
        old = exists ? CopyPreviousVersion(VersionRecord.Parse(found, isOverflow: false)) : default;
        if (shouldBuffer)
            return true;
        if (isBuffered)
            buffered.RemoveKeys(transaction, key, [.. key, 0]);
        bool isInLeaf = store.Writer.Find(transaction, MvccTreeId.Keys, key, out found, out bool wasOverflow);
        if (isInLeaf && !exists)
            old = CopyPreviousVersion(VersionRecord.Parse(found, wasOverflow));
        exists = isInLeaf;
        buffered.SampleLeaf(store.Writer.Path.Page(store.Writer.Path.Depth).Count);
        return false;
    }

    /// <summary>
    /// Writes a deletion's tombstone and change, within the caller's change. The old version must be in the caller's own memory. The caller must
    /// still remove the key from the keys tree.
    /// </summary>
    public void PutDeletion(TreeTransaction transaction, ReadOnlySpan<byte> key, in VersionRecord old, long revision, int subRevision)
    {
        _previousVersions.Begin(1);
        Supersede(transaction, 0, key, old);
        int length = new VersionRecord { ModRevision = revision, SubRevision = subRevision }.WriteHeader(_record);
        PutHistory(transaction, key, revision, subRevision, length, isOverflow: false);
        if (_previousVersions.IsInHistory(0))
            RevisionEntry.Put(store, transaction, ChangeKind.Delete, key, revision, subRevision);
        else
            PutWithPrevious(
                transaction, (ChangeKind.Delete, false), key, (revision, subRevision), _previousVersions[0], _previousVersions.IsOverflow(0));
        transaction.WrittenBytes += key.Length + old.Value.Length;
    }

    /// <summary>Removes consecutive versions of a key from the history tree, and their entries from the revisions tree.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="key">The key.</param>
    /// <param name="positions">Revision and order of each, the newest first.</param>
    public void RemoveVersions(TreeTransaction transaction, ReadOnlySpan<byte> key, ReadOnlySpan<(long Revision, int Order)> positions)
    {
        transaction.BeginChange(usesReserve: true);
        ReadOnlySpan<byte> from = EncodeHistoryKey(ref _historyKey, key, positions[^1].Revision, positions[^1].Order);
        ReadOnlySpan<byte> to = EncodeHistoryKey(ref _historyEnd, key, positions[0].Revision, positions[0].Order + 1);
        long count = store.Writer.DeleteRange(transaction, MvccTreeId.History, from, to, isUnbounded: false);
        Invariant.Check(count == positions.Length);
        Span<byte> position = stackalloc byte[HistoryKeyCodec.SuffixBytes];
        foreach ((long revision, int subRevision) in positions)
        {
            transaction.Reader.Pin();
            HistoryKeyCodec.WriteSuffix(position, revision, subRevision);
            store.Writer.Delete(transaction, MvccTreeId.Revisions, position);
            transaction.FreeValue(store.Writer.LastRemovedValue);
        }
        transaction.EndChange();
    }

    /// <summary>Removes a key's history entries before a compacted change, and the change's own tombstone or chain anchor.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="key">The key.</param>
    /// <param name="position">The change's revision and order.</param>
    /// <param name="kind">The change's kind. A deletion's tombstone is removed too.</param>
    /// <param name="isChainAnchor">Whether it left a chain anchor.</param>
    public void RemoveOlderHistory(
        TreeTransaction transaction, ReadOnlySpan<byte> key, (long Revision, int Order) position, ChangeKind kind, bool isChainAnchor)
    {
        transaction.BeginChange(usesReserve: true);
        // Check that the entry is still a chain anchor. The version itself overwrites it if the next change had no room to carry that version.
        bool removesEntry = kind == ChangeKind.Delete
            || (isChainAnchor && IsChainAnchor(transaction, EncodeHistoryKey(ref _historyKey, key, position.Revision, position.Order)));
        ReadOnlySpan<byte> from = EncodeHistoryKey(ref _historyKey, key, 0, 0);
        ReadOnlySpan<byte> to = EncodeHistoryKey(ref _historyEnd, key, position.Revision, position.Order + (removesEntry ? 1 : 0));
        if (HasHistoryIn(transaction, from, to))
            store.Writer.DeleteRange(transaction, MvccTreeId.History, from, to, isUnbounded: false);
        transaction.EndChange();
    }

    /// <summary>Removes the changes before a position, or all changes, with the versions that they carry.</summary>
    public void RemoveChanges(TreeTransaction transaction, ReadOnlySpan<byte> position, bool isUnbounded)
    {
        transaction.BeginChange(usesReserve: true);
        store.Writer.DeleteRange(transaction, MvccTreeId.Revisions, default, position, isUnbounded);
        transaction.EndChange();
    }

    /// <summary>Removes the carried version from a change.</summary>
    public void StripPreviousVersion(TreeTransaction transaction, (ChangeKind Kind, bool IsMilestone) change, ReadOnlySpan<byte> key,
        (long Revision, int Order) position)
    {
        transaction.BeginChange(usesReserve: true);
        Span<byte> changeKey = stackalloc byte[HistoryKeyCodec.SuffixBytes];
        HistoryKeyCodec.WriteSuffix(changeKey, position.Revision, position.Order);
        // Delete and reinsert the entry, so that underfull pages are merged.
        store.Writer.Delete(transaction, MvccTreeId.Revisions, changeKey);
        transaction.FreeValue(store.Writer.LastRemovedValue);
        RevisionEntry.PutWithPrevious(store, transaction, change, key, position, default, isOverflow: false);
        transaction.EndChange();
    }

    private static bool UsesEmbeddingFormat(TreeTransaction transaction) =>
        MetaPage.VersionOf(transaction.MetaFields) >= StoreFormat.EmbeddedPreviousVersions;

    private bool CanEmbedPrevious(ReadOnlySpan<byte> key, int replacedLength) =>
        RevisionEntry.CanEmbedPrevious(store.PageSizeBytes, key.Length, replacedLength);

    private void PutWithPrevious(TreeTransaction transaction, (ChangeKind Kind, bool IsMilestone) change, ReadOnlySpan<byte> key,
        (long Revision, int Order) position, ReadOnlySpan<byte> previousVersion, bool isOverflow)
    {
        RevisionEntry.PutWithPrevious(store, transaction, change, key, position, previousVersion, isOverflow);
        transaction.MetaFields[MvccMetaField.EmbeddedVersionCount] += previousVersion.IsEmpty ? 0 : 1;
    }

    private static bool IsChainAnchor(TreeTransaction transaction, ReadOnlySpan<byte> historyKey)
        => TreeReader.TryGet(transaction.Reader, transaction.Trees[MvccTreeId.History].Root, historyKey, out ReadOnlySpan<byte> value, out _)
            && value.IsEmpty;

    // Whether a range of the history tree has entries. Checking first avoids the page copies that a delete would make.
    private static bool HasHistoryIn(TreeTransaction transaction, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        var history = new TreeCursor(transaction.Reader, transaction.Trees[MvccTreeId.History].Root);
        if (!history.SeekAtLeast(from) || history.KeyLength != to.Length)
            return false;
        Span<byte> found = stackalloc byte[to.Length];
        history.CopyKey(found);
        return found.SequenceCompareTo(to) < 0;
    }

    // Copies a version out of its page, because the page changes before the version is stored elsewhere.
    private VersionRecord CopyPreviousVersion(scoped in VersionRecord old)
    {
        old.Value.CopyTo(_previousValueBuffer);
        return old with { Value = _previousValueBuffer.AsSpan(0, old.Value.Length) };
    }

    // Moves a replaced version, with its run reference, to the change that replaces it or to the history tree.
    private void Supersede(TreeTransaction transaction, int putIndex, ReadOnlySpan<byte> key, VersionRecord old)
    {
        if (TransientMatcher.Match(transaction, key, old))
        {
            if (old.IsOverflow)
                transaction.FreeValue(ValueReference.ReadFromEnd(old.Value));
            old = old with { Value = default, IsOverflow = false };
        }
        if (old.Lease != 0)
            DetachFromLease(transaction, old.Lease, key);
        int length = old.Write(_record);
        if (UsesEmbeddingFormat(transaction) && CanEmbedPrevious(key, length) && _previousVersions.HasRoom(length))
        {
            _previousVersions.Add(putIndex, old);
            return;
        }
        _previousVersions.MarkInHistory(putIndex);
        PutHistory(transaction, key, old.ModRevision, old.SubRevision, length, old.IsOverflow);
    }

    private void PutHistory(TreeTransaction transaction, ReadOnlySpan<byte> key, long revision, int subRevision, int length, bool isOverflow)
    {
        ReadOnlySpan<byte> historyKey = EncodeHistoryKey(ref _historyKey, key, revision, subRevision);
        store.Writer.Put(transaction, MvccTreeId.History, historyKey, _record.AsSpan(0, length), isOverflow);
    }

    private static ReadOnlySpan<byte> EncodeHistoryKey(ref byte[] scratch, ReadOnlySpan<byte> key, long revision, int subRevision)
    {
        Span<byte> written = ScratchBuffer.Reserve(ref scratch, HistoryKeyCodec.Length(key.Length));
        return written[..HistoryKeyCodec.Write(written, key, revision, subRevision)];
    }

    private ReadOnlySpan<byte> LeaseKey(long lease, ReadOnlySpan<byte> key)
    {
        Span<byte> written = ScratchBuffer.Reserve(ref _leaseKey, LeaseIndex.LeaseIdBytes + key.Length);
        return written[..LeaseIndex.WriteKey(written, lease, key)];
    }

    private int WriteRecord(in VersionRecord record, ReadOnlySpan<byte> value, bool isOverflow, ValueReference reference)
    {
        int length = record.WriteHeader(_record);
        if (isOverflow)
        {
            reference.Write(_record.AsSpan(length));
            return length + OverflowReference.Bytes;
        }
        value.CopyTo(_record.AsSpan(length));
        return length + value.Length;
    }
}
