using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Visits a view's versions in revision order. This includes the compacted versions that were still current at a given revision.</summary>
internal sealed class RevisionOrderVersionWalker(VersionReader versions, long sortBytesMax = RevisionOrderVersionWalker.SortBytesMax)
{
    private const long SortBytesMax = 64 << 20;

    private byte[] _key = [];

    /// <summary>Receives a version, which is valid only during the call.</summary>
    public delegate void Visitor(ReadOnlySpan<byte> key, in VersionRecord version);

    /// <summary>Visits the versions.</summary>
    /// <param name="liveAtRevision">Compacted versions are included if they were still current at this revision.</param>
    /// <param name="lastRevision">The last revision.</param>
    /// <param name="visit">Receives each version, and each deletion after the compacted revision.</param>
    public void Walk(long liveAtRevision, long lastRevision, Visitor visit)
    {
        WalkCompacted(liveAtRevision, visit);
        WalkChanges(versions.CompactedRevision + 1, lastRevision, visit);
    }

    private void WalkChanges(long firstRevision, long lastRevision, Visitor visit)
    {
        var supersededVersions = new SupersededVersionIndex(versions, firstRevision);
        var changes = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.Revisions].Root);
        Span<byte> position = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(position, firstRevision, 0);
        int count = 0;
        for (bool hasChange = changes.SeekAtLeast(position); hasChange; hasChange = changes.MoveNext())
        {
            versions.Reader.Pin();
            changes.CopyKey(position);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(position);
            if (revision > lastRevision)
                return;
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(changes);
            ChangeKind kind = change.Kind;
            ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref _key);
            if (kind == ChangeKind.Delete)
                visit(key, new VersionRecord { ModRevision = revision, SubRevision = subRevision });
            else
                visit(key, supersededVersions.FindVersionCreatedBy(count, key));
            count++;
        }
    }

    private void WalkCompacted(long liveAtRevision, Visitor visit)
    {
        for (CompactedVersionCursor cursor = new(versions, liveAtRevision, sortBytesMax); cursor.MoveNext();)
            visit(cursor.Key, cursor.ReadRecord());
    }
}
