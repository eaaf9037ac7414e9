using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Visits the same versions as <see cref="RevisionOrderVersionWalker"/>, but in storage order, so that each page is read about once.
/// </summary>
/// <remarks>A version may be visited twice: with the change that replaced it, and in the history tree.</remarks>
internal sealed class StorageOrderVersionWalker(VersionReader versionReader)
{
    private byte[] _keyBuffer = [];

    /// <summary>Visits the versions that were current at the compacted revision, and all later changes.</summary>
    /// <param name="visit">Receives each version, and each deletion after the compacted revision.</param>
    public void Walk(RevisionOrderVersionWalker.Visitor visit) => Walk(versionReader.CompactedRevision, versionReader.Revision, visit);

    /// <summary>Visits the compacted versions that were still current at one revision, and the uncompacted changes up to another revision.</summary>
    /// <inheritdoc cref="RevisionOrderVersionWalker.Walk"/>
    public void Walk(long liveAtRevision, long lastRevision, RevisionOrderVersionWalker.Visitor visit)
    {
        WalkNewest(lastRevision, visit);
        WalkChanges(liveAtRevision, lastRevision, visit);
        WalkHistory(liveAtRevision, lastRevision, visit);
    }

    private void WalkNewest(long lastRevision, RevisionOrderVersionWalker.Visitor visit)
    {
        RangeAtRevisionCursor newestVersions = versionReader.CreateRangeCursor(new KeyInterval(default, new byte[1]), versionReader.Revision);
        while (newestVersions.MoveNext())
        {
            versionReader.PageReader.Pin();
            if (newestVersions.Record.ModRevision <= lastRevision)
                visit(newestVersions.Key, newestVersions.Record);
        }
    }

    // Visits the deletions, and the replaced versions that changes carry. A replaced version was current until its change.
    private void WalkChanges(long liveAtRevision, long lastRevision, RevisionOrderVersionWalker.Visitor visit)
    {
        var revisionsCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(revisionKey, versionReader.CompactedRevision + 1, 0);
        for (bool hasEntry = revisionsCursor.SeekAtLeast(revisionKey); hasEntry; hasEntry = revisionsCursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(revisionsCursor);
            if (change.Kind != ChangeKind.Delete && !change.HasPreviousVersion)
                continue;
            revisionsCursor.CopyKey(revisionKey);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(revisionKey);
            ReadOnlySpan<byte> key = change.CopyKey(versionReader.PageReader, versionReader.Trees, ref _keyBuffer);
            if (change.HasPreviousVersion && change.PreviousVersion.ModRevision <= lastRevision
                && (revision > liveAtRevision || change.PreviousVersion.ModRevision > versionReader.CompactedRevision))
                visit(key, change.PreviousVersion);
            if (change.Kind == ChangeKind.Delete && revision <= lastRevision)
                visit(key, new VersionRecord { ModRevision = revision, SubRevision = subRevision });
        }
    }

    private void WalkHistory(long liveAtRevision, long lastRevision, RevisionOrderVersionWalker.Visitor visit)
    {
        var pastVersionFinder = new PastVersionFinder(versionReader);
        (long Revision, int SubRevision) livePosition = (liveAtRevision, int.MaxValue);
        var historyCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.History].Root);
        for (bool hasEntry = historyCursor.SeekFirst(); hasEntry; hasEntry = historyCursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            // Skip chain anchors, which have no version, and deletions, which WalkChanges has visited.
            if (historyCursor.Value.IsEmpty
                || VersionRecord.Parse(historyCursor.Value, historyCursor.IsValueOverflow) is not { IsDeletion: false } version
                || version.ModRevision > lastRevision)
                continue;
            Span<byte> historyKey = ScratchBuffer.EnsureCapacity(ref _keyBuffer, 2 * historyCursor.KeyLength);
            Span<byte> key = historyKey[historyCursor.KeyLength..];
            key = key[..HistoryKeyCodec.ReadUserKey(historyKey[..historyCursor.CopyKey(historyKey)], key)];
            // Of a key's compacted versions, visit only the last. The sweep may not have removed the others yet.
            if (version.ModRevision > versionReader.CompactedRevision
                || (pastVersionFinder.TryFindAtOrBefore(key, livePosition, out VersionRecord liveVersion)
                    && liveVersion.Position == version.Position))
                visit(key, VersionRecord.Parse(historyCursor.Value, historyCursor.IsValueOverflow));
        }
    }
}
