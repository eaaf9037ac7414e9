using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Visits the same versions as <see cref="VersionWalk"/>, but in storage order, so that each page is read about once.</summary>
/// <remarks>A version may be visited twice: with the change that replaced it, and in the history tree.</remarks>
internal sealed class UnsortedVersions(VersionReader versions)
{
    private byte[] _key = [];

    /// <summary>Visits the versions that were current at the compacted revision, and all later changes.</summary>
    /// <param name="visit">Receives each version, and each deletion after the compacted revision.</param>
    public void Walk(VersionWalk.Visitor visit) => Walk(versions.CompactedRevision, versions.Revision, visit);

    /// <summary>Visits the compacted versions that were still current at one revision, and the uncompacted changes up to another revision.</summary>
    /// <inheritdoc cref="VersionWalk.Walk"/>
    public void Walk(long liveAt, long last, VersionWalk.Visitor visit)
    {
        WalkNewest(last, visit);
        WalkChanges(liveAt, last, visit);
        WalkHistory(liveAt, last, visit);
    }

    private void WalkNewest(long last, VersionWalk.Visitor visit)
    {
        VersionScan newest = versions.Scan(new KeyInterval(default, new byte[1]), versions.Revision);
        while (newest.MoveNext())
        {
            versions.Reader.Pin();
            if (newest.Record.ModRevision <= last)
                visit(newest.Key, newest.Record);
        }
    }

    // Visits the deletions, and the replaced versions that changes carry. A replaced version was current until its change.
    private void WalkChanges(long liveAt, long last, VersionWalk.Visitor visit)
    {
        var changes = new TreeCursor(versions.Reader, versions.Trees[MvccTree.Revisions].Root);
        Span<byte> position = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(position, versions.CompactedRevision + 1, 0);
        for (bool found = changes.SeekAtLeast(position); found; found = changes.MoveNext())
        {
            versions.Reader.Pin();
            RevisionEntry change = RevisionEntry.Of(changes);
            if (change.Kind != ChangeKind.Delete && !change.HasReplaced)
                continue;
            changes.CopyKey(position);
            (long revision, int order) = HistoryKey.ReadSuffix(position);
            ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref _key);
            if (change.HasReplaced && change.Replaced.ModRevision <= last
                && (revision > liveAt || change.Replaced.ModRevision > versions.CompactedRevision))
                visit(key, change.Replaced);
            if (change.Kind == ChangeKind.Delete && revision <= last)
                visit(key, new VersionRecord { ModRevision = revision, Order = order });
        }
    }

    private void WalkHistory(long liveAt, long last, VersionWalk.Visitor visit)
    {
        var finder = new VersionFinder(versions);
        (long Revision, int Order) livePosition = (liveAt, int.MaxValue);
        var history = new TreeCursor(versions.Reader, versions.Trees[MvccTree.History].Root);
        for (bool found = history.SeekFirst(); found; found = history.MoveNext())
        {
            versions.Reader.Pin();
            // Skip milestones, which have no version, and deletions, which WalkChanges has visited.
            if (history.Value.IsEmpty || VersionRecord.Parse(history.Value, history.IsRun) is not { IsDeletion: false } version
                || version.ModRevision > last)
                continue;
            Span<byte> historyKey = Scratch.Reserve(ref _key, 2 * history.KeyLength);
            Span<byte> key = historyKey[history.KeyLength..];
            key = key[..HistoryKey.ReadKey(historyKey[..history.CopyKey(historyKey)], key)];
            // Of a key's compacted versions, visit only the last. The sweep may not have removed the others yet.
            if (version.ModRevision > versions.CompactedRevision
                || (finder.TryFind(key, livePosition, out VersionRecord live) && live.Position == version.Position))
                visit(key, VersionRecord.Parse(history.Value, history.IsRun));
        }
    }
}
