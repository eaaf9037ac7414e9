using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Visits a view's versions in revision order. This includes the compacted versions that were still current at a given revision.</summary>
internal sealed class RevisionOrderVersionWalker(VersionReader versionReader, long sortBytesMax = RevisionOrderVersionWalker.DefaultSortBytesMax)
{
    private const long DefaultSortBytesMax = 64 << 20;

    private byte[] _keyBuffer = [];

    /// <summary>Receives a version, which is valid only during the call.</summary>
    public delegate void Visitor(ReadOnlySpan<byte> key, in VersionRecord version);

    /// <summary>Visits the versions.</summary>
    /// <param name="liveAtRevision">Compacted versions are included if they were still current at this revision.</param>
    /// <param name="lastRevision">The last revision.</param>
    /// <param name="visit">Receives each version, and each deletion after the compacted revision.</param>
    public void Walk(long liveAtRevision, long lastRevision, Visitor visit)
    {
        WalkCompacted(liveAtRevision, visit);
        WalkChanges(versionReader.CompactedRevision + 1, lastRevision, visit);
    }

    private void WalkChanges(long firstRevision, long lastRevision, Visitor visit)
    {
        var supersededVersions = new SupersededVersionIndex(versionReader, firstRevision);
        var revisionsCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(revisionKey, firstRevision, 0);
        int changeIndex = 0;
        for (bool hasChange = revisionsCursor.SeekAtLeast(revisionKey); hasChange; hasChange = revisionsCursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            revisionsCursor.CopyKey(revisionKey);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(revisionKey);
            if (revision > lastRevision)
                return;
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(revisionsCursor);
            ChangeKind kind = change.Kind;
            ReadOnlySpan<byte> key = change.CopyKey(versionReader.PageReader, versionReader.Trees, ref _keyBuffer);
            if (kind == ChangeKind.Delete)
                visit(key, new VersionRecord { ModRevision = revision, SubRevision = subRevision });
            else
                visit(key, supersededVersions.FindVersionCreatedBy(changeIndex, key));
            changeIndex++;
        }
    }

    private void WalkCompacted(long liveAtRevision, Visitor visit)
    {
        for (CompactedVersionCursor cursor = new(versionReader, liveAtRevision, sortBytesMax); cursor.MoveNext();)
            visit(cursor.Key, cursor.ReadRecord());
    }
}
