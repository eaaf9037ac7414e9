using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Deletes a range of keys in passes of a few thousand. A pass writes the tombstones and changes one leaf at a time. It then removes the keys as one
/// range, which avoids copying their leaves. Only the writer uses this class.
/// </summary>
internal sealed class KeyEraser(TreeStore store, VersionWriter writer, BufferedVersions buffered)
{
    private const int KeysPerPass = 4096;
    private const int BytesPerPass = 1 << 20;

    // The number of keys in a pass that deletes them one by one. A pass must do so if any of its keys cannot be deleted in bulk.
    private const int KeysPerSlowPass = 512;

    // The minimum number of keys for a bulk deletion. Fewer keys are faster to delete one by one.
    private const int BulkKeysMin = 8;

    private readonly List<Deletion> _deletions = [];
    private NodeEntry[] _entries = [];
    private byte[] _bytes = [];
    private int _length;

    // A key to delete, as laid out in the buffer. First comes its change: position, header, key and newest version. Then comes its history entry: the
    // history key and the tombstone.
    private readonly record struct Deletion(int Start, int KeyStart, int KeyLength, int RecordLength, int DeletionLength, bool IsRun, long Lease)
    {
        public int RecordStart => KeyStart + KeyLength;

        public int End => RecordStart + RecordLength;
    }

    /// <summary>Deletes the first keys of a range, within the caller's change. Returns how many it deleted, or 0 if none remain.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="versions">A reader that includes the transaction's changes.</param>
    /// <param name="interval">The range.</param>
    /// <param name="keysMax">The most keys to delete. A pass may delete fewer.</param>
    /// <param name="revision">Revision of the deletions.</param>
    /// <param name="order">Order of the first one inside the revision.</param>
    public int Erase(TreeTransaction transaction, VersionReader versions, KeyInterval interval, int keysMax, long revision, int order)
    {
        bool fitsCells = CollectKeys(versions, interval, Math.Min(keysMax, KeysPerPass), revision, order);
        if (_deletions.Count < BulkKeysMin || !fitsCells)
        {
            PutEach(transaction, revision, order);
            RemoveEach(transaction);
            return _deletions.Count;
        }
        PutInBulk(transaction);
        RemoveInBulk(transaction);
        return _deletions.Count;
    }

    // Collects the keys of a pass. Returns true if they can be deleted in bulk: every change can store the deleted version unmodified, and every
    // history key fits inline.
    private bool CollectKeys(VersionReader versions, KeyInterval interval, int keysMax, long revision, int order)
    {
        _deletions.Clear();
        _length = 0;
        bool fitsCells = versions.Format >= StoreFormat.Carrying;
        versions.Reader.Pin();
        // A single key needs no cursor, which would allocate.
        if (interval.IsSingle)
        {
            if (versions.TryGetStored(interval.Start.Span, out ReadOnlySpan<byte> stored, out bool isStoredAsRun))
                _deletions.Add(BufferDeletion(interval.Start.Span, stored, isStoredAsRun, revision, order));
            return false;
        }
        VersionScan scan = versions.Scan(interval, versions.Revision);
        int inlineKeyBytesMax = TreeLimits.InlineKeyBytesMax(store.PageSizeBytes);
        bool hasTransient = writer.Transient.Rules.Count > 0;
        while (_deletions.Count < keysMax && (fitsCells || _deletions.Count < KeysPerSlowPass) && _length < BytesPerPass && scan.MoveNext())
        {
            Deletion deletion = BufferDeletion(scan.Key, scan.GetStoredBytes(out bool isRun), isRun, revision, order + _deletions.Count);
            bool fits = !(hasTransient && writer.Transient.MatchesKey(Key(deletion)))
                && RevisionEntry.CanCarry(store.PageSizeBytes, deletion.KeyLength, deletion.RecordLength)
                && HistoryKey.Length(deletion.KeyLength) <= inlineKeyBytesMax;
            if (!fits && _deletions.Count >= KeysPerSlowPass)
                break;
            _deletions.Add(deletion);
            fitsCells &= fits;
        }
        return fitsCells;
    }

    private Deletion BufferDeletion(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record, bool isRun, long revision, int order)
    {
        int bytesMax = HistoryKey.SuffixBytes + RevisionEntry.HeadBytesMax + key.Length + record.Length + HistoryKey.Length(key.Length)
            + VersionRecord.HeaderBytesMax;
        if (_length + bytesMax > _bytes.Length)
            Array.Resize(ref _bytes, Math.Max(_length + bytesMax, 2 * _bytes.Length));
        Span<byte> bytes = _bytes.AsSpan(_length);
        HistoryKey.WriteSuffix(bytes, revision, order);
        int keyStart = HistoryKey.SuffixBytes;
        keyStart += RevisionEntry.WriteCarryingHead(bytes[keyStart..], (ChangeKind.Delete, false), key.Length);
        key.CopyTo(bytes[keyStart..]);
        int end = keyStart + key.Length;
        record.CopyTo(bytes[end..]);
        end += record.Length;
        int deletionLength = HistoryKey.Write(bytes[end..], key, revision, order);
        deletionLength += VersionRecord.WriteDeletion(bytes[(end + deletionLength)..], revision, order);
        var deletion = new Deletion(_length, _length + keyStart, key.Length, record.Length, deletionLength, isRun, VersionRecord.LeaseOf(record));
        _length += end + deletionLength;
        return deletion;
    }

    private void PutEach(TreeTransaction transaction, long revision, int order)
    {
        foreach (Deletion deletion in _deletions)
        {
            transaction.Reader.Pin();
            ReadOnlySpan<byte> stored = _bytes.AsSpan(deletion.RecordStart, deletion.RecordLength);
            writer.PutDeletion(transaction, Key(deletion), VersionRecord.Parse(stored, deletion.IsRun), revision, order++);
        }
    }

    private unsafe void PutInBulk(TreeTransaction transaction)
    {
        if (_entries.Length < _deletions.Count)
            _entries = new NodeEntry[_deletions.Capacity];
        Span<NodeEntry> entries = _entries.AsSpan(0, _deletions.Count);
        fixed (byte* bytes = _bytes)
        {
            for (int i = 0; i < entries.Length; i++)
            {
                Deletion deletion = _deletions[i];
                if (deletion.Lease != 0)
                    writer.Detach(transaction, deletion.Lease, Key(deletion));
                int keyLength = HistoryKey.Length(deletion.KeyLength);
                entries[i] = Entry(bytes + deletion.End, keyLength, deletion.DeletionLength - keyLength, isRun: false);
            }
            store.Writer.PutSequence(transaction, MvccTree.History, entries);
            for (int i = 0; i < entries.Length; i++)
            {
                Deletion deletion = _deletions[i];
                int length = deletion.End - deletion.Start - HistoryKey.SuffixBytes;
                entries[i] = Entry(bytes + deletion.Start, HistoryKey.SuffixBytes, length, deletion.IsRun);
                transaction.WrittenBytes += deletion.KeyLength + deletion.RecordLength;
            }
            store.Writer.PutSequence(transaction, MvccTree.Revisions, entries);
        }
        transaction.Marks[MvccMetaField.CarriedVersions] += entries.Length;
    }

    private static unsafe NodeEntry Entry(byte* key, int keyLength, int length, bool isRun)
        => NodeEntry.FromBytes(key, keyLength, null, key + keyLength, length, length | (isRun ? NodePage.RunFlag : 0));

    private void RemoveInBulk(TreeTransaction transaction)
    {
        // The end is exclusive, so use the last key's successor.
        ReadOnlySpan<byte> last = Key(_deletions[^1]);
        Span<byte> end = stackalloc byte[last.Length + 1];
        last.CopyTo(end);
        end[^1] = 0;
        buffered.RemoveKeys(transaction, Key(_deletions[0]), end);
        // Keep the overflow runs, which the changes now own.
        long count = store.Writer.DeleteRange(transaction, MvccTree.Keys, Key(_deletions[0]), end, isOpen: false, keepsRuns: true);
        Invariant.Check(count == _deletions.Count);
    }

    private void RemoveEach(TreeTransaction transaction)
    {
        foreach (Deletion deletion in _deletions)
        {
            transaction.Reader.Pin();
            ReadOnlySpan<byte> key = Key(deletion);
            buffered.RemoveKeys(transaction, key, [.. key, 0]);
            bool existed = store.Writer.Delete(transaction, MvccTree.Keys, key);
            Invariant.Check(existed);
        }
    }

    private ReadOnlySpan<byte> Key(in Deletion deletion) => _bytes.AsSpan(deletion.KeyStart, deletion.KeyLength);
}
