using System.Runtime.InteropServices;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Removes compacted data from a store of format 2, by walking the revisions since the last sweep in slices. It removes versions that were replaced
/// at or before the compacted revision, and tombstones before it. All changes at the compacted revision stay, for watches that start there.
/// </summary>
/// <remarks>
/// The sweep runs backward from the compacted revision. It therefore meets each key's latest change first, and removes the key's older versions,
/// which are adjacent, in one step. A slice first collects its entries and then removes them. It is safe to repeat after a crash, because removed
/// entries are not found again.
/// </remarks>
internal sealed class Format2HistorySweeper(VersionWriter writer)
{
    private readonly List<KeyVersionsToRemove> _removals = [];
    private readonly List<(long Revision, int SubRevision)> _positionsToRemove = [];     // the versions to remove, newest first for each key
    private readonly HashSet<(long Revision, int SubRevision)> _collectedPositions = [];
    private byte[] _key = [];
    private byte[] _removalKeysBuffer = new byte[4096];
    private int _removalKeysLength;
    private int _changesLeft;

    /// <summary>Runs one slice. A sweep covers the compacted revision from when it began. Later compactions are left to the next sweep.</summary>
    public void Step(TreeTransaction transaction, VersionReader versions, int changesMax)
    {
        _removals.Clear();
        _positionsToRemove.Clear();
        _collectedPositions.Clear();
        _removalKeysLength = 0;
        CollectRemovals(versions, changesMax);
        foreach (KeyVersionsToRemove removal in _removals)
        {
            writer.RemoveVersions(transaction, _removalKeysBuffer.AsSpan(removal.KeyOffset, removal.KeyLength),
                CollectionsMarshal.AsSpan(_positionsToRemove).Slice(removal.FirstPositionIndex, removal.Count));
        }
    }

    // Continues backward through the changes and collects versions to remove, until the slice is full.
    private void CollectRemovals(VersionReader versions, int changesMax)
    {
        long[] metaFields = versions.MetaFields;
        if (metaFields[MvccMetaFieldIndex.SweepTargetRevision] <= metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision])
            BeginSweep(metaFields);
        versions.Reader.Pin();
        var revisions = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.Revisions].Root);
        var history = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.History].Root);
        Span<byte> position = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        (long startRevision, int startSubRevision) = PreviousPosition(
            metaFields[MvccMetaFieldIndex.SweepCursorRevision], (int)metaFields[MvccMetaFieldIndex.SweepCursorSubRevision]);
        HistoryKeyCodec.WriteRevisionSuffix(position, startRevision, startSubRevision);
        _changesLeft = changesMax;
        for (bool hasEntry = revisions.SeekAtMost(position); hasEntry; hasEntry = revisions.MovePrevious())
        {
            if (_removalKeysLength >= CompactedChangeSweeper.KeyBytesPerStepMax)
                return;
            versions.Reader.Pin();
            revisions.CopyKey(position);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(position);
            if (revision < metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision])
                break;
            if (--_changesLeft < 0 || (!_collectedPositions.Contains((revision, subRevision))
                && !TryCollectRemovals(revisions, history, versions, revision, subRevision)))
                return;
            metaFields[MvccMetaFieldIndex.SweepCursorRevision] = revision;
            metaFields[MvccMetaFieldIndex.SweepCursorSubRevision] = subRevision;
        }
        metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision] = metaFields[MvccMetaFieldIndex.SweepTargetRevision];
    }

    private static void BeginSweep(long[] metaFields)
    {
        metaFields[MvccMetaFieldIndex.SweepTargetRevision] = metaFields[MvccMetaFieldIndex.CompactedRevision];
        metaFields[MvccMetaFieldIndex.SweepCursorRevision] = metaFields[MvccMetaFieldIndex.CompactedRevision] + 1;
        metaFields[MvccMetaFieldIndex.SweepCursorSubRevision] = 0;
    }

    // Collects the versions before a change, and its tombstone if that can be removed. Returns false if they do not all fit in the slice; one version
    // always fits. The tombstone is removed last, or the deleted version would reappear.
    private bool TryCollectRemovals(TreeCursor revisions, TreeCursor history, VersionReader versions, long revision, int subRevision)
    {
        bool isAtTarget = revision == versions.MetaFields[MvccMetaFieldIndex.SweepTargetRevision];
        bool removesTombstone = !isAtTarget && RevisionsTreeEntry.FromCursor(revisions).Kind == ChangeKind.Delete;
        (int At, int Length) key = CopyKeyToBuffer(RevisionsTreeEntry.FromCursor(revisions).CopyKey(versions.Reader, versions.Trees, ref _key));
        int firstPositionIndex = _positionsToRemove.Count;
        bool isComplete = TryCollectOlderVersions(history, key, PreviousPosition(revision, isAtTarget ? 0 : subRevision));
        if (isComplete && removesTombstone && _collectedPositions.Add((revision, subRevision)))
            _positionsToRemove.Insert(firstPositionIndex, (revision, subRevision));
        if (_positionsToRemove.Count > firstPositionIndex)
            _removals.Add(new KeyVersionsToRemove(key.At, key.Length, firstPositionIndex, _positionsToRemove.Count - firstPositionIndex));
        return isComplete;
    }

    private bool TryCollectOlderVersions(TreeCursor history, (int At, int Length) key, (long Revision, int SubRevision) lastPosition)
    {
        ReadOnlySpan<byte> userKey = _removalKeysBuffer.AsSpan(key.At, key.Length);
        Span<byte> keyBuffer = stackalloc byte[HistoryKeyCodec.EncodedLength(userKey.Length)];
        int firstPositionIndex = _positionsToRemove.Count;
        bool hasEntry = VersionReader.SeekHistory(history, userKey, lastPosition.Revision, lastPosition.SubRevision, exact: false);
        for (; hasEntry; hasEntry = history.MovePrevious() && IsEntryOfKey(history, userKey, keyBuffer))
        {
            if (_changesLeft <= 0 && _positionsToRemove.Count > firstPositionIndex)
                return false;
            history.CopyKey(keyBuffer);
            (long Revision, int SubRevision) position = HistoryKeyCodec.ReadRevisionSuffix(keyBuffer[^HistoryKeyCodec.RevisionSuffixBytes..]);
            if (!_collectedPositions.Add(position))
                return true;    // all older versions are already collected too
            _positionsToRemove.Add(position);
            _changesLeft--;
        }
        return true;
    }

    private static (long Revision, int SubRevision) PreviousPosition(long revision, int subRevision)
        => subRevision > 0 ? (revision, subRevision - 1) : (revision - 1, int.MaxValue);

    private (int At, int Length) CopyKeyToBuffer(ReadOnlySpan<byte> key)
    {
        int keyOffset = _removalKeysLength;
        _removalKeysLength += key.Length;
        if (_removalKeysLength > _removalKeysBuffer.Length)
            Array.Resize(ref _removalKeysBuffer, 2 * _removalKeysLength);
        key.CopyTo(_removalKeysBuffer.AsSpan(keyOffset));
        return (keyOffset, key.Length);
    }

    private static bool IsEntryOfKey(TreeCursor history, ReadOnlySpan<byte> key, Span<byte> buffer)
    {
        if (history.KeyLength != buffer.Length)
            return false;
        history.CopyKey(buffer);
        Span<byte> encodedKey = stackalloc byte[HistoryKeyCodec.EncodedUserKeyLength(key.Length)];
        HistoryKeyCodec.WriteUserKey(encodedKey, key);
        return buffer[..encodedKey.Length].SequenceEqual(encodedKey);
    }

    // Adjacent history entries of one key: the key's location in the buffer, and its range in the list of positions.
    private readonly record struct KeyVersionsToRemove(int KeyOffset, int KeyLength, int FirstPositionIndex, int Count);
}
