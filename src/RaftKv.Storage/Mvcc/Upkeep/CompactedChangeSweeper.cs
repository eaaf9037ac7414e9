using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Removes compacted data from a store of format 3 or later. Changes carry the versions that they replaced, so the changes before the compacted
/// revision are dropped as whole pages from the start of the revisions tree. The changes at the compacted revision stay for watches, but lose the
/// older versions that they carry. A store without watches drops those changes too.
/// </summary>
/// <remarks>
/// A change's history entries are removed with it: format 2 entries, versions that were too large to carry, tombstones and chain anchors. A slice is
/// safe to repeat after a crash, because removed entries are not found again.
/// </remarks>
internal sealed class CompactedChangeSweeper(VersionWriter writer, bool sweepsCompactedRevision)
{
    // The backlog at which slices double in size. Removing one change for each new change would never catch up. With a small backlog, larger slices
    // would only cause earlier checkpoints.
    private const long LargeBacklogRevisions = 100_000;

    /// <summary>A slice ends early when its keys reach this total size.</summary>
    public const int KeyBytesPerStepMax = 1 << 20;

    private readonly List<RemovedChange> _removedChangesWithHistory = [];
    private byte[] _removedKeysBuffer = [];
    private byte[] _keyBuffer = [];
    private int _removedKeysLength;

    // A removed change that has entries in the history tree.
    private readonly record struct RemovedChange(int KeyOffset, int KeyLength, long Revision, int SubRevision, ChangeKind Kind, bool IsChainAnchor);

    /// <summary>Runs one slice of about the given number of changes.</summary>
    public void Step(TreeTransaction transaction, VersionReader versionReader, int changesMax)
    {
        long[] metaFields = versionReader.MetaFields;
        long compactedRevision = metaFields[MvccMetaFieldIndex.CompactedRevision];
        int changesLeft = changesMax - RemoveOldChanges(transaction, versionReader, changesMax);
        if (changesLeft > 0 && _removedKeysLength < KeyBytesPerStepMax && StripOldVersions(transaction, versionReader, changesLeft))
            metaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision] = metaFields[MvccMetaFieldIndex.SweepTargetRevision] = compactedRevision;
    }

    // Removes compacted changes, oldest first. Returns how many it removed.
    private int RemoveOldChanges(TreeTransaction transaction, VersionReader versionReader, int changesMax)
    {
        long compactedRevision = versionReader.CompactedRevision;
        long firstKeptRevision = sweepsCompactedRevision ? compactedRevision + 1 : compactedRevision;
        long sweptRevision = versionReader.MetaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision];
        _removedChangesWithHistory.Clear();
        _removedKeysLength = 0;
        versionReader.PageReader.Pin();
        var revisionsCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        int removedCount = 0;
        int embeddedVersionCount = 0;
        bool hasChange = revisionsCursor.SeekFirst();
        if (hasChange)
        {
            revisionsCursor.CopyKey(revisionKey);
            if (compactedRevision - HistoryKeyCodec.ReadRevisionSuffix(revisionKey).Revision > LargeBacklogRevisions)
                changesMax = (int)Math.Min(2L * changesMax, int.MaxValue);
        }
        for (; hasChange; hasChange = revisionsCursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            revisionsCursor.CopyKey(revisionKey);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(revisionKey);
            if (revision >= firstKeptRevision || removedCount == changesMax || _removedKeysLength >= KeyBytesPerStepMax)
                break;
            RevisionsTreeEntry entry = RevisionsTreeEntry.FromCursor(revisionsCursor);
            embeddedVersionCount += entry.HasPreviousVersion ? 1 : 0;
            // Format 2 keeps the change that created a live version, even after an earlier sweep removed the version that it replaced.
            bool hasHistoryEntries = entry.UsesEmbeddingFormat ? entry.Kind == ChangeKind.Delete || entry.IsChainAnchor : revision >= sweptRevision;
            if (hasHistoryEntries)
                AddRemovedChange(entry.CopyKey(versionReader.PageReader, versionReader.Trees, ref _keyBuffer), revision, subRevision, entry);
            removedCount++;
        }
        if (removedCount == 0)
            return 0;
        foreach (RemovedChange removed in _removedChangesWithHistory)
        {
            writer.RemoveOlderHistory(
                transaction, _removedKeysBuffer.AsSpan(removed.KeyOffset, removed.KeyLength), (removed.Revision, removed.SubRevision), removed.Kind,
                removed.IsChainAnchor);
        }
        writer.RemoveChangesBefore(transaction, revisionKey, isUnbounded: !hasChange);
        versionReader.MetaFields[MvccMetaFieldIndex.EmbeddedVersionCount] -= embeddedVersionCount;
        return removedCount;
    }

    // Strips the older versions from the changes at the compacted revision. Returns true when all of them are done.
    private bool StripOldVersions(TreeTransaction transaction, VersionReader versionReader, int changesMax)
    {
        long[] metaFields = versionReader.MetaFields;
        long compactedRevision = versionReader.CompactedRevision;
        if (metaFields[MvccMetaFieldIndex.SweepCursorRevision] != compactedRevision)
            (metaFields[MvccMetaFieldIndex.SweepCursorRevision], metaFields[MvccMetaFieldIndex.SweepCursorSubRevision]) = (compactedRevision, 0);
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        for (int count = 0; count < changesMax; count++)
        {
            HistoryKeyCodec.WriteRevisionSuffix(revisionKey, compactedRevision, (int)metaFields[MvccMetaFieldIndex.SweepCursorSubRevision]);
            versionReader.PageReader.Pin();
            if (!TreePointReader.TryGet(
                versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root, revisionKey, out ReadOnlySpan<byte> value,
                out bool isOverflow))
                return true;
            RevisionsTreeEntry entry = RevisionsTreeEntry.Parse(value, isOverflow);
            bool shouldStrip = entry.HasPreviousVersion && entry.PreviousVersion.ModRevision < compactedRevision;
            (ChangeKind kind, bool usesEmbeddingFormat, bool isChainAnchor) = (entry.Kind, entry.UsesEmbeddingFormat, entry.IsChainAnchor);
            ReadOnlySpan<byte> key = entry.CopyKey(versionReader.PageReader, versionReader.Trees, ref _keyBuffer);
            if (shouldStrip)
            {
                writer.StripPreviousVersion(
                    transaction, (kind, isChainAnchor), key, (compactedRevision, (int)metaFields[MvccMetaFieldIndex.SweepCursorSubRevision]));
                metaFields[MvccMetaFieldIndex.EmbeddedVersionCount]--;
            }
            else if (!usesEmbeddingFormat)
            {
                writer.RemoveOlderHistory(transaction, key, (compactedRevision, 0), ChangeKind.Put, isChainAnchor: false);
            }
            metaFields[MvccMetaFieldIndex.SweepCursorSubRevision]++;
        }
        return false;
    }

    private void AddRemovedChange(ReadOnlySpan<byte> key, long revision, int subRevision, in RevisionsTreeEntry entry)
    {
        if (_removedKeysLength + key.Length > _removedKeysBuffer.Length)
            Array.Resize(ref _removedKeysBuffer, Math.Max(_removedKeysLength + key.Length, 2 * _removedKeysBuffer.Length));
        key.CopyTo(_removedKeysBuffer.AsSpan(_removedKeysLength));
        _removedChangesWithHistory.Add(new RemovedChange(_removedKeysLength, key.Length, revision, subRevision, entry.Kind, entry.IsChainAnchor));
        _removedKeysLength += key.Length;
    }
}
