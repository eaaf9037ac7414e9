using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Visits a view's versions in revision order. This includes the compacted versions that were still current at a given revision.</summary>
/// <remarks>
/// No tree has the compacted versions in revision order, so they are sorted in parts, with one pass over the keys for each part. Long values are not
/// kept during the sort, and are looked up again afterwards.
/// </remarks>
internal sealed class VersionWalk(VersionReader versions, long sortBytesMax = VersionWalk.SortBytesMax)
{
    private const long SortBytesMax = 64 << 20;
    private const int ValueBytesKept = 64;

    private readonly VersionFinder _finder = new(versions);
    private byte[] _key = [];

    /// <summary>Receives a version, which is valid only during the call.</summary>
    public delegate void Visitor(ReadOnlySpan<byte> key, in VersionRecord version);

    // A copy of a key and its version. The version is null if it must be looked up again.
    private sealed record Copied((long Revision, int Order) Place, byte[] Key, byte[]? Version, bool IsRun)
    {
        // The memory use, including object overhead.
        public long Bytes => Key.Length + (Version?.Length ?? 0) + 128;
    }

    /// <summary>Visits the versions.</summary>
    /// <param name="keptAt">Compacted versions are included if they were still current at this revision.</param>
    /// <param name="last">The last revision.</param>
    /// <param name="visit">Receives each version, and each deletion after the compacted revision.</param>
    public void Walk(long keptAt, long last, Visitor visit)
    {
        long compacted = versions.CompactedRevision;
        if (compacted > 0)
            WalkCompacted(compacted, keptAt, visit);
        WalkChanges(compacted + 1, last, visit);
    }

    private void WalkChanges(long first, long last, Visitor visit)
    {
        var carriers = new CarrierIndex(versions, first);
        var changes = new TreeCursor(versions.Reader, versions.Trees[MvccTree.Revisions].Root);
        Span<byte> place = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(place, first, 0);
        int count = 0;
        for (bool found = changes.SeekAtLeast(place); found; found = changes.MoveNext())
        {
            versions.Reader.Pin();
            changes.CopyKey(place);
            (long revision, int order) = HistoryKey.ReadSuffix(place);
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

    private void WalkCompacted(long compacted, long keptAt, Visitor visit)
    {
        var all = new KeyInterval(default, new byte[1]);
        (long Revision, int Order) done = default;
        for (bool more = true; more;)
        {
            List<Copied> next = Next(versions.Scan(all, keptAt), done, compacted, out more);
            foreach (Copied copied in next)
                visit(copied.Key, Find(copied));
            done = next.Count > 0 ? next[^1].Place : done;
        }
    }

    private VersionRecord Find(Copied copied)
    {
        if (copied.Version is { } kept)
            return VersionRecord.Parse(kept, copied.IsRun);
        versions.Reader.Pin();
        Invariant.Check(_finder.TryFind(copied.Key, copied.Place, out VersionRecord found) && found.Place == copied.Place);
        return found;
    }

    // Returns the next versions after a position, in order, as many as fit the sort memory.
    private List<Copied> Next(VersionScan scan, (long Revision, int Order) done, long compacted, out bool more)
    {
        var found = new List<Copied>();
        (long Revision, int Order) end = (compacted, int.MaxValue);
        long bytes = 0;
        more = false;
        while (scan.MoveNext())
        {
            VersionRecord record = scan.Record;
            if (record.Place.CompareTo(done) <= 0 || record.Place.CompareTo(end) > 0)
                continue;
            found.Add(new Copied(record.Place, scan.Key.ToArray(), Copy(record), record.IsRun));
            bytes += found[^1].Bytes;
            if (bytes <= sortBytesMax || found.Count < 2)
                continue;
            found.Sort((left, right) => left.Place.CompareTo(right.Place));
            found.RemoveRange(found.Count / 2, found.Count - found.Count / 2);
            end = found[^1].Place;
            bytes = found.Sum(copied => copied.Bytes);
            more = true;
        }
        found.Sort((left, right) => left.Place.CompareTo(right.Place));
        return found;
    }

    private static byte[]? Copy(in VersionRecord record)
    {
        if (record.Value.Length > ValueBytesKept)
            return null;
        var version = new byte[VersionRecord.HeaderBytesMax + record.Value.Length];
        Array.Resize(ref version, record.Write(version));
        return version;
    }
}
