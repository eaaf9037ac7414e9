using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Counts the keys that a range had at a revision.</summary>
/// <remarks>
/// Branch pages store key counts, so the current count takes two descents. A past count is derived from it and the later changes, unless scanning the
/// keys is cheaper. Every page of a listing has this count, so a later page subtracts the keys in between from the count of an earlier one.
/// </remarks>
internal static class RangeKeyCounter
{
    // Reading so few changes costs less than a page does.
    private const int ChangesWithoutCacheMax = 100;

    public static long CountAtRevision(VersionReader versionReader, KeyInterval interval, long revision)
    {
        long currentCount = CountAtLatestRevision(versionReader, interval);
        if (revision >= versionReader.Revision || interval.IsEmpty)
            return currentCount;
        Span<byte> nextRevisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(nextRevisionKey, revision + 1, 0);
        TreeRoot revisionsTree = versionReader.Trees[MvccTreeId.Revisions];
        long laterChanges = revisionsTree.EntryCount - TreePointReader.CountKeysBelow(versionReader.PageReader, revisionsTree.Root, nextRevisionKey);
        PastCountCache? cache = laterChanges > ChangesWithoutCacheMax && !interval.IsSingleKey ? versionReader.PastCountsAt(revision) : null;
        PastCountCache.Entry? outer = cache?.FindEnclosing(interval, revision);
        versionReader.PageReader.Pin();
        if (outer is not null && CountAtLatestRevision(versionReader, outer.Interval) - currentCount > Math.Min(laterChanges, currentCount))
            outer = null;
        long count = outer is not null ? outer.Count - Scan(outer.Interval.Before(interval)) - Scan(outer.Interval.After(interval))
            : laterChanges <= currentCount ? currentCount - NetKeysAddedSince(versionReader, interval, nextRevisionKey)
            : Scan(interval);
        cache?.Add(interval, revision, count, outer);
        return count;

        long Scan(KeyInterval keys) => keys.IsEmpty ? 0 : versionReader.CreateRangeCursor(keys, revision).CountRemaining();
    }

    private static long CountAtLatestRevision(VersionReader versionReader, KeyInterval interval)
    {
        if (interval.IsSingleKey)
            return versionReader.TryGetNewest(interval.Start.Span, out _) ? 1 : 0;
        TreeRoot keysTree = versionReader.Trees[MvccTreeId.Keys];
        long endRank = interval.IsUnbounded
            ? keysTree.EntryCount
            : TreePointReader.CountKeysBelow(versionReader.PageReader, keysTree.Root, interval.End);
        return Math.Max(0, endRank - TreePointReader.CountKeysBelow(versionReader.PageReader, keysTree.Root, interval.Start.Span));
    }

    // Returns the keys created minus the keys deleted, from a change onward.
    private static long NetKeysAddedSince(VersionReader versionReader, KeyInterval interval, ReadOnlySpan<byte> startRevisionKey)
    {
        var revisionsCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
        var pastVersionFinder = new PastVersionFinder(versionReader);
        byte[] buffer = [];
        long netKeysAdded = 0;
        for (bool hasChange = revisionsCursor.SeekAtLeast(startRevisionKey); hasChange; hasChange = revisionsCursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            SkipOverwrites(revisionsCursor);
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(revisionsCursor);
            ReadOnlySpan<byte> key = change.CopyKey(versionReader.PageReader, versionReader.Trees, ref buffer);
            if (!interval.Contains(key))
                continue;
            if (change.Kind == ChangeKind.Delete)
                netKeysAdded--;
            else if (change.UsesEmbeddingFormat ? !change.HasPreviousVersion : !KeyExistedBeforeChange(pastVersionFinder, revisionsCursor, key))
                netKeysAdded++;
        }
        return netKeysAdded;
    }

    // Passes the changes that are known to leave the count as it is, at most up to the last change of the leaf.
    private static void SkipOverwrites(TreeCursor revisionsCursor)
    {
        NodePage leaf = revisionsCursor.GetCurrentLeaf(out int index);
        while (index < leaf.CellCount - 1
            && RevisionsTreeEntry.Parse(leaf.Value(index), isOverflow: false) is { Kind: not ChangeKind.Delete, HasPreviousVersion: true })
            index++;
        revisionsCursor.MoveWithinLeaf(index);
    }

    // Whether the key existed just before the cursor's change.
    private static bool KeyExistedBeforeChange(PastVersionFinder pastVersionFinder, TreeCursor revisionsCursor, ReadOnlySpan<byte> key)
    {
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        revisionsCursor.CopyKey(revisionKey);
        (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(revisionKey);
        return pastVersionFinder.TryFindAtOrBefore(
            key, subRevision > 0 ? (revision, subRevision - 1) : (revision - 1, int.MaxValue), out VersionRecord previousVersion)
            && !previousVersion.IsDeletion;
    }
}
