using System.Buffers;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Reads the entries that a read can still reach, tree by tree and in key order, as <see cref="DumpEntry"/> values.</summary>
/// <remarks>
/// A buffered version takes the place of the obsolete one in its leaf, so the trees of buffered versions are left out. From format 3 on, so is
/// whatever an unfinished compaction has yet to remove.
/// </remarks>
internal sealed class DumpEntryScanner(VersionReader versionReader)
{
    private readonly bool _skipsCompactedVersions =
        versionReader.FormatVersion >= StoreFormatVersion.EmbeddedPreviousVersions
            && versionReader.MetaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision] < versionReader.CompactedRevision;

    private readonly PastVersionFinder _pastVersionFinder = new(versionReader);
    private readonly ArrayBufferWriter<byte> _encodedEntries = new();
    private byte[] _keyBuffer = [];
    private byte[] _previousKeyBuffer = [];
    private byte[] _userKeyBuffer = [];

    /// <summary>Where a scan continues: at the first entry of the tree whose key is not below the given key.</summary>
    public sealed record Position(int TreeId, byte[] Key);

    public static Position StartPosition { get; } = new(MvccTreeId.Keys, []);

    /// <summary>
    /// Returns the entries for one block, valid until the next call. The last block ends with <see cref="DumpEntry.EndMarkerTreeId"/>.
    /// </summary>
    /// <param name="startPosition">Where the block begins. The same position always gives the same bytes.</param>
    /// <param name="nextPosition">Where the next block begins, or null after the last block.</param>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public ReadOnlySpan<byte> ReadBlockEntries(Position startPosition, out Position? nextPosition)
    {
        _encodedEntries.ResetWrittenCount();
        try
        {
            nextPosition = null;
            for (int treeId = startPosition.TreeId; treeId <= MvccTreeId.Blobs && nextPosition is null; treeId++)
                nextPosition = AddTreeEntries(treeId, treeId == startPosition.TreeId ? startPosition.Key : []);
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
        if (nextPosition is null)
            DumpEntry.WriteAndReserveValue(_encodedEntries, DumpEntry.EndMarkerTreeId, [], [], 0);
        return _encodedEntries.WrittenSpan;
    }

    // Returns null if the rest of the tree fits in the block.
    private Position? AddTreeEntries(int treeId, ReadOnlySpan<byte> startKey)
    {
        versionReader.PageReader.Pin();
        TreeCursor cursor = new(versionReader.PageReader, versionReader.Trees[treeId].Root);
        BufferedKeyCursor bufferedKeyCursor = new(versionReader);
        Span<byte> compactedRevisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(compactedRevisionKey, versionReader.CompactedRevision, 0);
        bool skipsCompactedChanges = _skipsCompactedVersions && treeId == MvccTreeId.Revisions && startKey.IsEmpty;
        ReadOnlySpan<byte> previousKey = [];
        for (bool hasEntry = cursor.SeekAtLeast(skipsCompactedChanges ? compactedRevisionKey : startKey); hasEntry; hasEntry = cursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            Span<byte> key = ScratchBuffer.EnsureCapacity(ref _keyBuffer, cursor.KeyLength);
            key = key[..cursor.CopyKey(key)];
            // Otherwise a defect of the source would be found only by a restore.
            if (key.SequenceCompareTo(previousKey) <= 0)
                throw versionReader.PageReader.File.ReportCorruption(
                    cursor.GetCurrentLeaf(out _).PageNumber, $"the keys of tree {treeId} are out of order");
            previousKey = key;
            (_keyBuffer, _previousKeyBuffer) = (_previousKeyBuffer, _keyBuffer);
            if (_encodedEntries.WrittenCount >= CompressedBlockWriter.TargetUncompressedBytes)
                return new Position(treeId, key.ToArray());
            if (treeId == MvccTreeId.Keys && bufferedKeyCursor.TryAdvanceToKey(key))
                AddVersion(treeId, key, bufferedKeyCursor.NewestVersionBytes, isOverflow: false);
            else if (treeId == MvccTreeId.Keys || (treeId == MvccTreeId.History && !IsCompacted(key)))
                AddVersion(treeId, key, cursor.Value, cursor.IsValueOverflow);
            else if (treeId == MvccTreeId.Revisions)
                AddChange(key, cursor.Value, cursor.IsValueOverflow);
            else if (treeId != MvccTreeId.History)
                AddEntry(treeId, key, cursor.Value, 0, cursor.IsValueOverflow);
        }
        return null;
    }

    // Before the compacted revision, a history entry is needed only if it is the version that its key had at that revision.
    private bool IsCompacted(ReadOnlySpan<byte> historyKey)
    {
        (long Revision, int SubRevision) position = HistoryKeyCodec.ReadRevisionSuffix(historyKey[^HistoryKeyCodec.RevisionSuffixBytes..]);
        if (!_skipsCompactedVersions || position.Revision >= versionReader.CompactedRevision)
            return false;
        Span<byte> key = ScratchBuffer.EnsureCapacity(ref _userKeyBuffer, historyKey.Length);
        key = key[..HistoryKeyCodec.ReadUserKey(historyKey, key)];
        return !_pastVersionFinder.TryFindAtOrBefore(key, (versionReader.CompactedRevision, int.MaxValue), out VersionRecord retainedVersion)
            || retainedVersion.IsDeletion
            || retainedVersion.Position != position;
    }

    // A chain anchor has an empty cell.
    private void AddVersion(int treeId, ReadOnlySpan<byte> key, ReadOnlySpan<byte> cell, bool isOverflow) =>
        AddEntry(treeId, key, cell, cell.IsEmpty ? 0 : cell.Length - VersionRecord.ValueOf(cell).Length, isOverflow);

    private void AddChange(ReadOnlySpan<byte> revisionKey, ReadOnlySpan<byte> cell, bool isOverflow)
    {
        RevisionsTreeEntry change = RevisionsTreeEntry.Parse(cell, isOverflow);
        long compactedRevision = versionReader.CompactedRevision;
        if (!change.UsesEmbeddingFormat)
            AddEntry(MvccTreeId.Revisions, revisionKey, cell, 1, isOverflow);
        else if (!change.HasPreviousVersion
            || (HistoryKeyCodec.ReadRevisionSuffix(revisionKey).Revision == compactedRevision
                && change.PreviousVersion.ModRevision < compactedRevision))
            DumpEntry.WriteAndReserveValue(_encodedEntries, MvccTreeId.Revisions, revisionKey, cell[..^change.PreviousVersionBytes.Length], 0);
        else
            AddEntry(MvccTreeId.Revisions, revisionKey, cell, cell.Length - VersionRecord.ValueOf(change.PreviousVersionBytes).Length, isOverflow);
    }

    private void AddEntry(int treeId, ReadOnlySpan<byte> key, ReadOnlySpan<byte> cell, int headerLength, bool isOverflow)
    {
        ReadOnlySpan<byte> storedValue = cell[headerLength..];
        Span<byte> value = DumpEntry.WriteAndReserveValue(
            _encodedEntries, treeId, key, cell[..headerLength], TreeValueReader.UncompressedLength(storedValue, isOverflow));
        TreeValueReader.CopyCellValue(versionReader.PageReader, versionReader.Trees, storedValue, isOverflow, value);
    }
}
