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
    public void Step(TreeTransaction transaction, VersionReader versionReader, int changesMax)
    {
        _removals.Clear();
        _positionsToRemove.Clear();
        _collectedPositions.Clear();
        _removalKeysLength = 0;
        CollectRemovals(versionReader, changesMax);
        foreach (KeyVersionsToRemove removal in _removals)
        {
            writer.RemoveVersions(transaction, _removalKeysBuffer.AsSpan(removal.KeyOffset, removal.KeyLength),
                CollectionsMarshal.AsSpan(_positionsToRemove).Slice(removal.FirstPositionIndex, removal.PositionCount));
        }
    }

    // Continues backward through the changes and collects versions to remove, until the slice is full.
    private void CollectRemovals(VersionReader versionReader, int changesMax)
    {
        long[] metaFields = versionReader.MetaFields;
        if (metaFields[MvccMetaFieldIndex.SweepTargetRevision] <= metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision])
            BeginSweep(metaFields);
        versionReader.PageReader.Pin();
        var revisionsCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
        var historyCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.History].Root);
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        (long startRevision, int startSubRevision) = PreviousPosition(
            metaFields[MvccMetaFieldIndex.SweepCursorRevision], (int)metaFields[MvccMetaFieldIndex.SweepCursorSubRevision]);
        HistoryKeyCodec.WriteRevisionSuffix(revisionKey, startRevision, startSubRevision);
        _changesLeft = changesMax;
        for (bool hasEntry = revisionsCursor.SeekAtMost(revisionKey); hasEntry; hasEntry = revisionsCursor.MovePrevious())
        {
            if (_removalKeysLength >= CompactedChangeSweeper.KeyBytesPerStepMax)
                return;
            versionReader.PageReader.Pin();
            revisionsCursor.CopyKey(revisionKey);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(revisionKey);
            if (revision < metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision])
                break;
            if (--_changesLeft < 0 || (!_collectedPositions.Contains((revision, subRevision))
                && !TryCollectRemovalsForChange(revisionsCursor, historyCursor, versionReader, revision, subRevision)))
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
    private bool TryCollectRemovalsForChange(
        TreeCursor revisionsCursor, TreeCursor historyCursor, VersionReader versionReader, long revision, int subRevision)
    {
        bool isAtTargetRevision = revision == versionReader.MetaFields[MvccMetaFieldIndex.SweepTargetRevision];
        bool removesTombstone = !isAtTargetRevision && RevisionsTreeEntry.FromCursor(revisionsCursor).Kind == ChangeKind.Delete;
        (int At, int Length) keyLocation = CopyKeyToBuffer(
            RevisionsTreeEntry.FromCursor(revisionsCursor).CopyKey(versionReader.PageReader, versionReader.Trees, ref _key));
        int firstPositionIndex = _positionsToRemove.Count;
        bool isComplete = TryCollectOlderVersions(historyCursor, keyLocation, PreviousPosition(revision, isAtTargetRevision ? 0 : subRevision));
        if (isComplete && removesTombstone && _collectedPositions.Add((revision, subRevision)))
            _positionsToRemove.Insert(firstPositionIndex, (revision, subRevision));
        if (_positionsToRemove.Count > firstPositionIndex)
            _removals.Add(
                new KeyVersionsToRemove(keyLocation.At, keyLocation.Length, firstPositionIndex, _positionsToRemove.Count - firstPositionIndex));
        return isComplete;
    }

    private bool TryCollectOlderVersions(TreeCursor historyCursor, (int At, int Length) keyLocation, (long Revision, int SubRevision) lastPosition)
    {
        ReadOnlySpan<byte> userKey = _removalKeysBuffer.AsSpan(keyLocation.At, keyLocation.Length);
        Span<byte> keyBuffer = stackalloc byte[HistoryKeyCodec.EncodedLength(userKey.Length)];
        int firstPositionIndex = _positionsToRemove.Count;
        bool hasEntry = VersionReader.SeekHistory(historyCursor, userKey, lastPosition.Revision, lastPosition.SubRevision, exact: false);
        for (; hasEntry; hasEntry = historyCursor.MovePrevious() && IsEntryOfKey(historyCursor, userKey, keyBuffer))
        {
            if (_changesLeft <= 0 && _positionsToRemove.Count > firstPositionIndex)
                return false;
            historyCursor.CopyKey(keyBuffer);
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

    private static bool IsEntryOfKey(TreeCursor historyCursor, ReadOnlySpan<byte> key, Span<byte> buffer)
    {
        if (historyCursor.KeyLength != buffer.Length)
            return false;
        historyCursor.CopyKey(buffer);
        Span<byte> encodedKey = stackalloc byte[HistoryKeyCodec.EncodedUserKeyLength(key.Length)];
        HistoryKeyCodec.WriteUserKey(encodedKey, key);
        return buffer[..encodedKey.Length].SequenceEqual(encodedKey);
    }

    // Adjacent history entries of one key: the key's location in the buffer, and its range in the list of positions.
    private readonly record struct KeyVersionsToRemove(int KeyOffset, int KeyLength, int FirstPositionIndex, int PositionCount);
}
