using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Writes versions in a write transaction, and keeps the trees consistent with each other.</summary>
/// <remarks>
/// A live key's newest version is in the keys tree, unless it is waiting. A version replaced after the compacted revision is stored with its change
/// in the revisions tree, or in the history tree. Tombstones are in the history tree. Each live key with a lease has an entry in the leases tree. In
/// format 2, changes carry no versions, and every retained version has an entry in the revisions tree.
/// </remarks>
internal sealed class VersionWriter(TreeStore store, BufferedVersions buffered)
{
    // Uninitialized, because these buffers are always written before they are read.
    private readonly byte[] _record = GC.AllocateUninitializedArray<byte>(TreeLimits.CellBytesMax(store.PageSizeBytes));
    private readonly byte[] _old = GC.AllocateUninitializedArray<byte>(TreeLimits.CellBytesMax(store.PageSizeBytes));
    private readonly ReplacedVersions _replaced = new();
    private readonly PendingChanges _changes = new(store);
    private byte[] _historyKey = [];
    private byte[] _historyEnd = [];
    private byte[] _leaseKey = [];

    /// <summary>Puts of the current batch that <see cref="ApplyPuts"/> has yet to apply.</summary>
    public PutBuffer Puts { get; } = new();

    /// <summary>Which versions lose their values when the current batch replaces or deletes them.</summary>
    public TransientRules Transient { get; } = new();

    /// <summary>The leases from which the current batch has removed a key. Null if there are none.</summary>
    public HashSet<long>? DetachedLeases { get; set; }

    /// <summary>Removes a key from the index of its lease.</summary>
    public void Detach(TreeTransaction transaction, long lease, ReadOnlySpan<byte> key)
    {
        store.Writer.Delete(transaction, MvccTree.Leases, LeaseKey(lease, key));
        (DetachedLeases ??= []).Add(lease);
    }

    /// <summary>Buffers a put until the next <see cref="ApplyPuts"/>, or applies it immediately if it is too large to buffer.</summary>
    public void Put(TreeTransaction transaction, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease, long revision, int order,
        in VersionOrigin origin = default)
    {
        if (PutBuffer.CanBuffer(key.Length, value.Length))
        {
            Puts.Add(key, value, lease, revision, order, origin);
            return;
        }
        _replaced.Begin(1);
        bool isMilestone = PutVersion(transaction, 0, key, value, (lease, revision, order), origin);
        _changes.Clear();
        PutRevision(transaction, 0, key, value.Length, (revision, order), isMilestone);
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
        _replaced.Begin(Puts.Count);
        foreach (PutBuffer.SortEntry sorted in Puts.Sort())
        {
            ref PendingPut put = ref Puts[sorted.Index];
            bool isMilestone = PutVersion(transaction, sorted.Index, Puts.Key(put), Puts.Value(put), (put.Lease, put.Revision, put.Order),
                put.Origin);
            put = put with { IsMilestone = isMilestone };
        }
        _changes.Clear();
        for (int i = 0; i < Puts.Count; i++)
        {
            ref PendingPut put = ref Puts[i];
            PutRevision(transaction, i, Puts.Key(put), put.ValueLength, (put.Revision, put.Order), put.IsMilestone);
        }
        _changes.Flush(transaction);
        _replaced.End();
        Puts.Clear();
    }

    private void PutRevision(TreeTransaction transaction, int put, ReadOnlySpan<byte> key, int valueLength, (long Revision, int Order) position,
        bool isMilestone)
    {
        ReadOnlySpan<byte> replaced = _replaced[put];
        if (IsCarryingFormat(transaction) && !_replaced.IsInHistory(put) && CanCarry(key, replaced.Length))
        {
            _changes.Add(transaction, (ChangeKind.Put, isMilestone), key, position, replaced, _replaced.IsRun(put));
            transaction.Marks[MvccMetaField.CarriedVersions] += replaced.IsEmpty ? 0 : 1;
        }
        else
        {
            _changes.Flush(transaction);
            transaction.BeginChange(usesReserve: false);
            RevisionEntry.Put(store, transaction, ChangeKind.Put, key, position.Revision, position.Order);
            transaction.EndChange();
        }
        // Count the replaced version too, because it is written again, which takes as long as a put.
        transaction.WrittenBytes += key.Length + valueLength + replaced.Length;
    }

    // Writes a key's new version. Returns true if that version is a milestone.
    private bool PutVersion(TreeTransaction transaction, int put, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value,
        (long Lease, long Revision, int Order) metadata, in VersionOrigin origin)
    {
        transaction.BeginChange(usesReserve: false);
        // An inline value must also fit in a cell of the history tree, where it may move when it is superseded.
        int capacity = Math.Min(TreeLimits.InlineValueBytesMax(store.PageSizeBytes, key.Length),
            TreeLimits.InlineValueBytesMax(store.PageSizeBytes, HistoryKey.Length(key.Length)));
        bool isRun = VersionRecord.HeaderBytesMax + value.Length > capacity;
        ValueReference reference = isRun ? store.Writer.WriteValue(transaction, value) : default;
        bool buffers = Find(transaction, key, mayBuffer: !isRun, out bool exists, out VersionRecord old);
        var record = new VersionRecord
        {
            ModRevision = metadata.Revision,
            Order = metadata.Order,
            CreateRevision = exists ? old.CreateRevision : origin.CreateRevision != 0 ? origin.CreateRevision : metadata.Revision,
            Version = (exists ? old.Version : origin.VersionsBefore) + 1,
            Lease = metadata.Lease,
        };
        int length = WriteRecord(record, value, isRun, reference);
        if (buffers)
            buffered.Put(transaction, key, _record.AsSpan(0, length));
        else
            store.Writer.PutFound(key, _record.AsSpan(0, length), isRun);
        if (exists)
            Supersede(transaction, put, key, old);
        bool isMilestone = record.Version % VersionFinder.MilestoneDistance == 0 && _replaced.IsBuffered(put);
        if (isMilestone)
            PutHistory(transaction, key, metadata.Revision, metadata.Order, length: 0, isRun: false);
        if (metadata.Lease != 0)
            store.Writer.Put(transaction, MvccTree.Leases, LeaseKey(metadata.Lease, key), default, isRun: false);
        transaction.EndChange();
        return isMilestone;
    }

    // Finds a key's newest version. Returns true if the new version should wait outside the leaf. Otherwise it makes the leaf writable for the put.
    private bool Find(TreeTransaction transaction, ReadOnlySpan<byte> key, bool mayBuffer, out bool exists, out VersionRecord old)
    {
        bool isBuffered = BufferedVersion.TryGet(transaction.Reader, transaction.Trees, key, out ReadOnlySpan<byte> found);
        bool buffers = mayBuffer && (isBuffered || buffered.ShouldBuffer(transaction, key, out found));
        exists = isBuffered || buffers;
        old = exists ? CopyOld(VersionRecord.Parse(found, isRun: false)) : default;
        if (buffers)
            return true;
        if (isBuffered)
            buffered.RemoveKeys(transaction, key, [.. key, 0]);
        bool isInLeaf = store.Writer.Find(transaction, MvccTree.Keys, key, out found, out bool wasRun);
        if (isInLeaf && !exists)
            old = CopyOld(VersionRecord.Parse(found, wasRun));
        exists = isInLeaf;
        buffered.SampleLeaf(store.Writer.Path.Page(store.Writer.Path.Depth).Count);
        return false;
    }

    /// <summary>
    /// Writes a deletion's tombstone and change, within the caller's change. The old version must be in the caller's own memory. The caller must
    /// still remove the key from the keys tree.
    /// </summary>
    public void PutDeletion(TreeTransaction transaction, ReadOnlySpan<byte> key, in VersionRecord old, long revision, int order)
    {
        _replaced.Begin(1);
        Supersede(transaction, 0, key, old);
        int length = new VersionRecord { ModRevision = revision, Order = order }.WriteHeader(_record);
        PutHistory(transaction, key, revision, order, length, isRun: false);
        if (_replaced.IsInHistory(0))
            RevisionEntry.Put(store, transaction, ChangeKind.Delete, key, revision, order);
        else
            PutCarrying(transaction, (ChangeKind.Delete, false), key, (revision, order), _replaced[0], _replaced.IsRun(0));
        transaction.WrittenBytes += key.Length + old.Value.Length;
    }

    /// <summary>Removes consecutive versions of a key from the history tree, and their entries from the revisions tree.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="key">The key.</param>
    /// <param name="positions">Revision and order of each, the newest first.</param>
    public void RemoveVersions(TreeTransaction transaction, ReadOnlySpan<byte> key, ReadOnlySpan<(long Revision, int Order)> positions)
    {
        transaction.BeginChange(usesReserve: true);
        ReadOnlySpan<byte> from = KeyInHistory(ref _historyKey, key, positions[^1].Revision, positions[^1].Order);
        ReadOnlySpan<byte> to = KeyInHistory(ref _historyEnd, key, positions[0].Revision, positions[0].Order + 1);
        long count = store.Writer.DeleteRange(transaction, MvccTree.History, from, to, isOpen: false);
        Invariant.Check(count == positions.Length);
        Span<byte> position = stackalloc byte[HistoryKey.SuffixBytes];
        foreach ((long revision, int order) in positions)
        {
            transaction.Reader.Pin();
            HistoryKey.WriteSuffix(position, revision, order);
            store.Writer.Delete(transaction, MvccTree.Revisions, position);
            transaction.FreeValue(store.Writer.LastValue);
        }
        transaction.EndChange();
    }

    /// <summary>Removes a key's history entries before a compacted change, and the change's own tombstone or milestone.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="key">The key.</param>
    /// <param name="position">The change's revision and order.</param>
    /// <param name="kind">The change's kind. A deletion's tombstone is removed too.</param>
    /// <param name="isMilestone">Whether it left a milestone.</param>
    public void RemoveOlder(
        TreeTransaction transaction, ReadOnlySpan<byte> key, (long Revision, int Order) position, ChangeKind kind, bool isMilestone)
    {
        transaction.BeginChange(usesReserve: true);
        // Check that the entry is still a milestone. The version itself overwrites it if the next change had no room to carry that version.
        bool removesEntry = kind == ChangeKind.Delete
            || (isMilestone && IsMilestone(transaction, KeyInHistory(ref _historyKey, key, position.Revision, position.Order)));
        ReadOnlySpan<byte> from = KeyInHistory(ref _historyKey, key, 0, 0);
        ReadOnlySpan<byte> to = KeyInHistory(ref _historyEnd, key, position.Revision, position.Order + (removesEntry ? 1 : 0));
        if (HasHistoryIn(transaction, from, to))
            store.Writer.DeleteRange(transaction, MvccTree.History, from, to, isOpen: false);
        transaction.EndChange();
    }

    /// <summary>Removes the changes before a position, or all changes, with the versions that they carry.</summary>
    public void RemoveChanges(TreeTransaction transaction, ReadOnlySpan<byte> position, bool isOpen)
    {
        transaction.BeginChange(usesReserve: true);
        store.Writer.DeleteRange(transaction, MvccTree.Revisions, default, position, isOpen);
        transaction.EndChange();
    }

    /// <summary>Removes the carried version from a change.</summary>
    public void StripChange(TreeTransaction transaction, (ChangeKind Kind, bool IsMilestone) change, ReadOnlySpan<byte> key,
        (long Revision, int Order) position)
    {
        transaction.BeginChange(usesReserve: true);
        Span<byte> changeKey = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(changeKey, position.Revision, position.Order);
        // Delete and reinsert the entry, so that underfull pages are merged.
        store.Writer.Delete(transaction, MvccTree.Revisions, changeKey);
        transaction.FreeValue(store.Writer.LastValue);
        RevisionEntry.PutCarrying(store, transaction, change, key, position, default, isRun: false);
        transaction.EndChange();
    }

    private static bool IsCarryingFormat(TreeTransaction transaction) => MetaPage.VersionOf(transaction.Marks) >= StoreFormat.Carrying;

    private bool CanCarry(ReadOnlySpan<byte> key, int replacedLength) => RevisionEntry.CanCarry(store.PageSizeBytes, key.Length, replacedLength);

    private void PutCarrying(TreeTransaction transaction, (ChangeKind Kind, bool IsMilestone) change, ReadOnlySpan<byte> key,
        (long Revision, int Order) position, ReadOnlySpan<byte> replaced, bool isRun)
    {
        RevisionEntry.PutCarrying(store, transaction, change, key, position, replaced, isRun);
        transaction.Marks[MvccMetaField.CarriedVersions] += replaced.IsEmpty ? 0 : 1;
    }

    private static bool IsMilestone(TreeTransaction transaction, ReadOnlySpan<byte> historyKey)
        => TreeReader.TryGet(transaction.Reader, transaction.Trees[MvccTree.History].Root, historyKey, out ReadOnlySpan<byte> value, out _)
            && value.IsEmpty;

    // Whether a range of the history tree has entries. Checking first avoids the page copies that a delete would make.
    private static bool HasHistoryIn(TreeTransaction transaction, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        var history = new TreeCursor(transaction.Reader, transaction.Trees[MvccTree.History].Root);
        if (!history.SeekAtLeast(from) || history.KeyLength != to.Length)
            return false;
        Span<byte> found = stackalloc byte[to.Length];
        history.CopyKey(found);
        return found.SequenceCompareTo(to) < 0;
    }

    // Copies a version out of its page, because the page changes before the version is stored elsewhere.
    private VersionRecord CopyOld(scoped in VersionRecord old)
    {
        old.Value.CopyTo(_old);
        return old with { Value = _old.AsSpan(0, old.Value.Length) };
    }

    // Moves a replaced version, with its run reference, to the change that replaces it or to the history tree.
    private void Supersede(TreeTransaction transaction, int put, ReadOnlySpan<byte> key, VersionRecord old)
    {
        if (Transient.Match(transaction, key, old))
        {
            if (old.IsRun)
                transaction.FreeValue(ValueReference.FromEnd(old.Value));
            old = old with { Value = default, IsRun = false };
        }
        if (old.Lease != 0)
            Detach(transaction, old.Lease, key);
        int length = old.Write(_record);
        if (IsCarryingFormat(transaction) && CanCarry(key, length) && _replaced.HasRoom(length))
        {
            _replaced.Add(put, old);
            return;
        }
        _replaced.MarkInHistory(put);
        PutHistory(transaction, key, old.ModRevision, old.Order, length, old.IsRun);
    }

    private void PutHistory(TreeTransaction transaction, ReadOnlySpan<byte> key, long revision, int order, int length, bool isRun)
    {
        ReadOnlySpan<byte> historyKey = KeyInHistory(ref _historyKey, key, revision, order);
        store.Writer.Put(transaction, MvccTree.History, historyKey, _record.AsSpan(0, length), isRun);
    }

    private static ReadOnlySpan<byte> KeyInHistory(ref byte[] scratch, ReadOnlySpan<byte> key, long revision, int order)
    {
        Span<byte> written = Scratch.Reserve(ref scratch, HistoryKey.Length(key.Length));
        return written[..HistoryKey.Write(written, key, revision, order)];
    }

    private ReadOnlySpan<byte> LeaseKey(long lease, ReadOnlySpan<byte> key)
    {
        Span<byte> written = Scratch.Reserve(ref _leaseKey, LeaseIndex.LeaseBytes + key.Length);
        return written[..LeaseIndex.WriteKey(written, lease, key)];
    }

    private int WriteRecord(in VersionRecord record, ReadOnlySpan<byte> value, bool isRun, ValueReference reference)
    {
        int length = record.WriteHeader(_record);
        if (isRun)
        {
            reference.Write(_record.AsSpan(length));
            return length + RunReference.Bytes;
        }
        value.CopyTo(_record.AsSpan(length));
        return length + value.Length;
    }
}
