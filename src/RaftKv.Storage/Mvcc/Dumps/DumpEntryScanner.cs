using System.Buffers;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Reads the entries that a read can still reach, tree by tree and in key order, as <see cref="DumpEntry"/> values.</summary>
/// <remarks>
/// A waiting version takes the place of the obsolete one in its leaf, so the trees of waiting versions are left out. From format 3 on, so is whatever
/// an unfinished compaction has yet to remove.
/// </remarks>
internal sealed class DumpEntryScanner(VersionReader versions)
{
    private readonly bool _skipsCompactedVersions =
        versions.FormatVersion >= StoreFormatVersion.EmbeddedPreviousVersions
            && versions.MetaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision] < versions.CompactedRevision;

    private readonly PastVersionFinder _finder = new(versions);
    private readonly ArrayBufferWriter<byte> _encodedEntries = new();
    private byte[] _key = [];
    private byte[] _previousKey = [];
    private byte[] _userKey = [];

    /// <summary>Where a scan continues: at the first entry of the tree whose key is not below the given key.</summary>
    public sealed record Position(int TreeId, byte[] Key);

    public static Position StartPosition { get; } = new(MvccTreeId.Keys, []);

    /// <summary>
    /// Returns the entries for one block, valid until the next call. The last block ends with <see cref="DumpEntry.EndMarkerTreeId"/>.
    /// </summary>
    /// <param name="from">Where the block begins. The same position always gives the same bytes.</param>
    /// <param name="next">Where the next block begins, or null after the last block.</param>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public ReadOnlySpan<byte> ReadBlockEntries(Position from, out Position? next)
    {
        _encodedEntries.ResetWrittenCount();
        try
        {
            next = null;
            for (int treeId = from.TreeId; treeId <= MvccTreeId.Blobs && next is null; treeId++)
                next = ReadTree(treeId, treeId == from.TreeId ? from.Key : []);
        }
        finally
        {
            versions.Reader.Unpin();
        }
        if (next is null)
            DumpEntry.WriteAndReserveValue(_encodedEntries, DumpEntry.EndMarkerTreeId, [], [], 0);
        return _encodedEntries.WrittenSpan;
    }

    // Returns null if the rest of the tree fits in the block.
    private Position? ReadTree(int treeId, ReadOnlySpan<byte> startKey)
    {
        versions.Reader.Pin();
        TreeCursor cursor = new(versions.Reader, versions.Trees[treeId].Root);
        BufferedKeyCursor bufferedKeys = new(versions);
        Span<byte> compactedKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(compactedKey, versions.CompactedRevision, 0);
        bool skipsCompactedChanges = _skipsCompactedVersions && treeId == MvccTreeId.Revisions && startKey.IsEmpty;
        ReadOnlySpan<byte> previousKey = [];
        for (bool hasEntry = cursor.SeekAtLeast(skipsCompactedChanges ? compactedKey : startKey); hasEntry; hasEntry = cursor.MoveNext())
        {
            versions.Reader.Pin();
            Span<byte> key = ScratchBuffer.EnsureCapacity(ref _key, cursor.KeyLength);
            key = key[..cursor.CopyKey(key)];
            // Otherwise a defect of the source would be found only by a restore.
            if (key.SequenceCompareTo(previousKey) <= 0)
                throw versions.Reader.File.ReportCorruption(cursor.GetCurrentLeaf(out _).PageNumber, $"the keys of tree {treeId} are out of order");
            previousKey = key;
            (_key, _previousKey) = (_previousKey, _key);
            if (_encodedEntries.WrittenCount >= CompressedBlockWriter.TargetUncompressedBytes)
                return new Position(treeId, key.ToArray());
            if (treeId == MvccTreeId.Keys && bufferedKeys.AdvanceTo(key))
                AddVersion(treeId, key, bufferedKeys.NewestVersionBytes, isOverflow: false);
            else if (treeId == MvccTreeId.Keys || (treeId == MvccTreeId.History && !IsCompacted(key)))
                AddVersion(treeId, key, cursor.Value, cursor.IsValueOverflow);
            else if (treeId == MvccTreeId.Revisions)
                AddChange(key, cursor.Value, cursor.IsValueOverflow);
            else if (treeId != MvccTreeId.History)
                Add(treeId, key, cursor.Value, 0, cursor.IsValueOverflow);
        }
        return null;
    }

    // Before the compacted revision, a history entry is needed only if it is the version that its key had at that revision.
    private bool IsCompacted(ReadOnlySpan<byte> historyKey)
    {
        (long Revision, int SubRevision) position = HistoryKeyCodec.ReadRevisionSuffix(historyKey[^HistoryKeyCodec.RevisionSuffixBytes..]);
        if (!_skipsCompactedVersions || position.Revision >= versions.CompactedRevision)
            return false;
        Span<byte> key = ScratchBuffer.EnsureCapacity(ref _userKey, historyKey.Length);
        key = key[..HistoryKeyCodec.ReadUserKey(historyKey, key)];
        return !_finder.TryFindAtOrBefore(key, (versions.CompactedRevision, int.MaxValue), out VersionRecord retainedVersion)
            || retainedVersion.IsDeletion
            || retainedVersion.Position != position;
    }

    // A chain anchor has an empty cell.
    private void AddVersion(int treeId, ReadOnlySpan<byte> key, ReadOnlySpan<byte> cell, bool isOverflow) =>
        Add(treeId, key, cell, cell.IsEmpty ? 0 : cell.Length - VersionRecord.ValueOf(cell).Length, isOverflow);

    private void AddChange(ReadOnlySpan<byte> position, ReadOnlySpan<byte> cell, bool isOverflow)
    {
        RevisionsTreeEntry change = RevisionsTreeEntry.Parse(cell, isOverflow);
        long compactedRevision = versions.CompactedRevision;
        if (!change.UsesEmbeddingFormat)
            Add(MvccTreeId.Revisions, position, cell, 1, isOverflow);
        else if (!change.HasPreviousVersion
            || (HistoryKeyCodec.ReadRevisionSuffix(position).Revision == compactedRevision && change.PreviousVersion.ModRevision < compactedRevision))
            DumpEntry.WriteAndReserveValue(_encodedEntries, MvccTreeId.Revisions, position, cell[..^change.PreviousVersionBytes.Length], 0);
        else
            Add(MvccTreeId.Revisions, position, cell, cell.Length - VersionRecord.ValueOf(change.PreviousVersionBytes).Length, isOverflow);
    }

    private void Add(int treeId, ReadOnlySpan<byte> key, ReadOnlySpan<byte> cell, int headerLength, bool isOverflow)
    {
        ReadOnlySpan<byte> storedValue = cell[headerLength..];
        Span<byte> value = DumpEntry.WriteAndReserveValue(
            _encodedEntries, treeId, key, cell[..headerLength], TreeValueReader.UncompressedLength(storedValue, isOverflow));
        TreeValueReader.CopyCellValue(versions.Reader, versions.Trees, storedValue, isOverflow, value);
    }
}
