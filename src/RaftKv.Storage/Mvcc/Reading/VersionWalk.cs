using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Visits a view's versions in revision order. This includes the compacted versions that were still current at a given revision.</summary>
internal sealed class VersionWalk(VersionReader versions, long sortBytesMax = VersionWalk.SortBytesMax)
{
    private const long SortBytesMax = 64 << 20;

    private byte[] _key = [];

    /// <summary>Receives a version, which is valid only during the call.</summary>
    public delegate void Visitor(ReadOnlySpan<byte> key, in VersionRecord version);

    /// <summary>Visits the versions.</summary>
    /// <param name="liveAt">Compacted versions are included if they were still current at this revision.</param>
    /// <param name="last">The last revision.</param>
    /// <param name="visit">Receives each version, and each deletion after the compacted revision.</param>
    public void Walk(long liveAt, long last, Visitor visit)
    {
        WalkCompacted(liveAt, visit);
        WalkChanges(versions.CompactedRevision + 1, last, visit);
    }

    private void WalkChanges(long first, long last, Visitor visit)
    {
        var carriers = new ReplacingChangeIndex(versions, first);
        var changes = new TreeCursor(versions.Reader, versions.Trees[MvccTree.Revisions].Root);
        Span<byte> position = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(position, first, 0);
        int count = 0;
        for (bool found = changes.SeekAtLeast(position); found; found = changes.MoveNext())
        {
            versions.Reader.Pin();
            changes.CopyKey(position);
            (long revision, int order) = HistoryKey.ReadSuffix(position);
            if (revision > last)
                return;
            RevisionEntry change = RevisionEntry.Of(changes);
            ChangeKind kind = change.Kind;
            ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref _key);
            if (kind == ChangeKind.Delete)
                visit(key, new VersionRecord { ModRevision = revision, Order = order });
            else
                visit(key, carriers.Find(count, key));
            count++;
        }
    }

    private void WalkCompacted(long liveAt, Visitor visit)
    {
        for (CompactedVersionScan scan = new(versions, liveAt, sortBytesMax); scan.MoveNext();)
            visit(scan.Key, scan.ReadRecord());
    }
}
