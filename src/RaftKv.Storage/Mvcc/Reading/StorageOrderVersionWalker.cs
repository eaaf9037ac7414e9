using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Visits the same versions as <see cref="RevisionOrderVersionWalker"/>, but in storage order, so that each page is read about once.
/// </summary>
/// <remarks>A version may be visited twice: with the change that replaced it, and in the history tree.</remarks>
internal sealed class StorageOrderVersionWalker(VersionReader versions)
{
    private byte[] _key = [];

    /// <summary>Visits the versions that were current at the compacted revision, and all later changes.</summary>
    /// <param name="visit">Receives each version, and each deletion after the compacted revision.</param>
    public void Walk(RevisionOrderVersionWalker.Visitor visit) => Walk(versions.CompactedRevision, versions.Revision, visit);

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
        RangeAtRevisionCursor newestVersions = versions.Scan(new KeyInterval(default, new byte[1]), versions.Revision);
        while (newestVersions.MoveNext())
        {
            versions.Reader.Pin();
            if (newestVersions.Record.ModRevision <= lastRevision)
                visit(newestVersions.Key, newestVersions.Record);
        }
    }

    // Visits the deletions, and the replaced versions that changes carry. A replaced version was current until its change.
    private void WalkChanges(long liveAtRevision, long lastRevision, RevisionOrderVersionWalker.Visitor visit)
    {
        var changes = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.Revisions].Root);
        Span<byte> position = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(position, versions.CompactedRevision + 1, 0);
        for (bool hasEntry = changes.SeekAtLeast(position); hasEntry; hasEntry = changes.MoveNext())
        {
            versions.Reader.Pin();
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(changes);
            if (change.Kind != ChangeKind.Delete && !change.HasPreviousVersion)
                continue;
            changes.CopyKey(position);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(position);
            ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref _key);
            if (change.HasPreviousVersion && change.PreviousVersion.ModRevision <= lastRevision
                && (revision > liveAtRevision || change.PreviousVersion.ModRevision > versions.CompactedRevision))
                visit(key, change.PreviousVersion);
            if (change.Kind == ChangeKind.Delete && revision <= lastRevision)
                visit(key, new VersionRecord { ModRevision = revision, SubRevision = subRevision });
        }
    }

    private void WalkHistory(long liveAtRevision, long lastRevision, RevisionOrderVersionWalker.Visitor visit)
    {
        var finder = new PastVersionFinder(versions);
        (long Revision, int SubRevision) livePosition = (liveAtRevision, int.MaxValue);
        var history = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.History].Root);
        for (bool hasEntry = history.SeekFirst(); hasEntry; hasEntry = history.MoveNext())
        {
            versions.Reader.Pin();
            // Skip chain anchors, which have no version, and deletions, which WalkChanges has visited.
            if (history.Value.IsEmpty || VersionRecord.Parse(history.Value, history.IsValueOverflow) is not { IsDeletion: false } version
                || version.ModRevision > lastRevision)
                continue;
            Span<byte> historyKey = ScratchBuffer.EnsureCapacity(ref _key, 2 * history.KeyLength);
            Span<byte> key = historyKey[history.KeyLength..];
            key = key[..HistoryKeyCodec.ReadUserKey(historyKey[..history.CopyKey(historyKey)], key)];
            // Of a key's compacted versions, visit only the last. The sweep may not have removed the others yet.
            if (version.ModRevision > versions.CompactedRevision
                || (finder.TryFindAtOrBefore(key, livePosition, out VersionRecord liveVersion) && liveVersion.Position == version.Position))
                visit(key, VersionRecord.Parse(history.Value, history.IsValueOverflow));
        }
    }
}
