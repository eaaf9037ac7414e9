using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Counts the keys that a range had at a revision.</summary>
/// <remarks>
/// Branch pages store key counts, so the current count takes two descents. A past count is derived from it and the later changes, unless scanning the
/// keys is cheaper. Kubernetes requests this count with every page of a list.
/// </remarks>
internal static class KeyCount
{
    public static long AtRevision(VersionReader versions, KeyInterval interval, long revision)
    {
        long newest = CountNewest(versions, interval);
        if (revision >= versions.Revision)
            return newest;
        Span<byte> next = stackalloc byte[HistoryKey.SuffixBytes];
        HistoryKey.WriteSuffix(next, revision + 1, 0);
        TreeRoot changes = versions.Trees[MvccTree.Revisions];
        return changes.Count - TreeReader.Rank(versions.Reader, changes.Root, next) <= newest
            ? newest - Growth(versions, interval, next)
            : versions.Scan(interval, revision).CountRemaining();
    }

    private static long CountNewest(VersionReader versions, KeyInterval interval)
    {
        if (interval.IsSingle)
            return versions.TryGetNewest(interval.Start.Span, out _) ? 1 : 0;
        TreeRoot keys = versions.Trees[MvccTree.Keys];
        long end = interval.IsOpen ? keys.Count : TreeReader.Rank(versions.Reader, keys.Root, interval.End);
        return Math.Max(0, end - TreeReader.Rank(versions.Reader, keys.Root, interval.Start.Span));
    }

    // Returns the keys created minus the keys deleted, from a change onward.
    private static long Growth(VersionReader versions, KeyInterval interval, ReadOnlySpan<byte> from)
    {
        var changes = new TreeCursor(versions.Reader, versions.Trees[MvccTree.Revisions].Root);
        var finder = new VersionFinder(versions);
        byte[] buffer = [];
        long growth = 0;
        for (bool more = changes.SeekAtLeast(from); more; more = changes.MoveNext())
        {
            versions.Reader.Pin();
            RevisionEntry change = RevisionEntry.Of(changes);
            ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref buffer);
            if (!interval.Contains(key))
                continue;
            if (change.Kind == ChangeKind.Delete)
                growth--;
            else if (change.IsCarrying ? !change.HasReplaced : !ExistedBefore(finder, changes, key))
                growth++;
        }
        return growth;
    }

    // Whether the key existed just before the cursor's change.
    private static bool ExistedBefore(VersionFinder finder, TreeCursor changes, ReadOnlySpan<byte> key)
    {
        Span<byte> position = stackalloc byte[HistoryKey.SuffixBytes];
        changes.CopyKey(position);
        (long revision, int order) = HistoryKey.ReadSuffix(position);
        return finder.TryFind(key, order > 0 ? (revision, order - 1) : (revision - 1, int.MaxValue), out VersionRecord before) && !before.IsDeletion;
    }
}
