using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Counts the keys that a range had at a revision.</summary>
/// <remarks>
/// Branch pages store key counts, so the current count takes two descents. A past count is derived from it and the later changes, unless scanning the
/// keys is cheaper. Kubernetes requests this count with every page of a list.
/// </remarks>
internal static class RangeKeyCounter
{
    public static long CountAtRevision(VersionReader versions, KeyInterval interval, long revision)
    {
        long currentCount = CountAtLatestRevision(versions, interval);
        if (revision >= versions.Revision)
            return currentCount;
        Span<byte> nextRevisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(nextRevisionKey, revision + 1, 0);
        TreeRoot changes = versions.Trees[MvccTreeId.Revisions];
        return changes.EntryCount - TreePointReader.CountKeysBelow(versions.Reader, changes.Root, nextRevisionKey) <= currentCount
            ? currentCount - NetKeysAddedSince(versions, interval, nextRevisionKey)
            : versions.Scan(interval, revision).CountRemaining();
    }

    private static long CountAtLatestRevision(VersionReader versions, KeyInterval interval)
    {
        if (interval.IsSingleKey)
            return versions.TryGetNewest(interval.Start.Span, out _) ? 1 : 0;
        TreeRoot keys = versions.Trees[MvccTreeId.Keys];
        long endRank = interval.IsUnbounded ? keys.EntryCount : TreePointReader.CountKeysBelow(versions.Reader, keys.Root, interval.End);
        return Math.Max(0, endRank - TreePointReader.CountKeysBelow(versions.Reader, keys.Root, interval.Start.Span));
    }

    // Returns the keys created minus the keys deleted, from a change onward.
    private static long NetKeysAddedSince(VersionReader versions, KeyInterval interval, ReadOnlySpan<byte> from)
    {
        var changes = new TreeCursor(versions.Reader, versions.Trees[MvccTreeId.Revisions].Root);
        var finder = new PastVersionFinder(versions);
        byte[] buffer = [];
        long netKeysAdded = 0;
        for (bool hasChange = changes.SeekAtLeast(from); hasChange; hasChange = changes.MoveNext())
        {
            versions.Reader.Pin();
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(changes);
            ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref buffer);
            if (!interval.Contains(key))
                continue;
            if (change.Kind == ChangeKind.Delete)
                netKeysAdded--;
            else if (change.UsesEmbeddingFormat ? !change.HasPreviousVersion : !KeyExistedBeforeChange(finder, changes, key))
                netKeysAdded++;
        }
        return netKeysAdded;
    }

    // Whether the key existed just before the cursor's change.
    private static bool KeyExistedBeforeChange(PastVersionFinder finder, TreeCursor changes, ReadOnlySpan<byte> key)
    {
        Span<byte> position = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        changes.CopyKey(position);
        (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(position);
        return finder.TryFindAtOrBefore(
            key, subRevision > 0 ? (revision, subRevision - 1) : (revision - 1, int.MaxValue), out VersionRecord previousVersion)
            && !previousVersion.IsDeletion;
    }
}
