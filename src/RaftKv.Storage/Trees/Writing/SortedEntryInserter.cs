using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Inserts new entries in key order, several leaves' worth at a time, so that each leaf is found and built only once. If they do not fit, the entries
/// after the insertion point move to their own leaf.
/// </summary>
internal sealed class SortedEntryInserter(int pageSizeBytes, NodePageBuilder builder, WritableTreePath path, TreeNodeSplitter splitter)
{
    // The minimum number of entries for a bulk insert. Fewer entries are faster to insert one by one.
    private const int BulkInsertEntriesMin = 4;

    // The longest prefix that a page can always use, even with long keys.
    private const int LongKeyPrefixBytesMax = TreeLimits.LongKeyInlineBytesMin - NodePage.LongKeySuffixBytesMin;

    private readonly TreeNodeEntry[] _entries = builder.ScratchEntries;
    private int[] _insertIndexes = [];
    private TreeNodeEntry[] _mergedEntries = [];

    /// <summary>
    /// Inserts the first entries into the path's leaf, where the first entry belongs, and into new leaves after it. Returns how many it inserted.
    /// </summary>
    public int InsertLeadingEntries(ReadOnlySpan<TreeNodeEntry> newEntries)
    {
        NodePage leaf = path.PageAt(path.LeafDepth);
        int index = leaf.LowerBound(newEntries[0].InlineKeySuffix, path.File, out bool exists);
        Invariant.Check(!exists);
        int count = CountBeforeNextKey(leaf, index, newEntries);
        if (count >= BulkInsertEntriesMin)
            return PutInBulk(leaf, index, newEntries[..count]);
        if (index > 0 && newEntries.Length >= BulkInsertEntriesMin && MergeIntoLeaf(leaf, newEntries) is > 0 and int mergedCount)
            return mergedCount;
        UpdateSubtreeSummaries(newEntries[..1]);
        splitter.Insert(path.LeafDepth, index, newEntries[..1]);
        return 1;
    }

    // Counts the new entries that sort before the next existing entry, or before the next leaf.
    private int CountBeforeNextKey(NodePage leaf, int index, ReadOnlySpan<TreeNodeEntry> newEntries)
    {
        ReadOnlySpan<byte> nextKey = index < leaf.CellCount ? leaf.Key(index, path.File) : path.GetNextLeafSeparator();
        if (nextKey.IsEmpty || newEntries[^1].InlineKeySuffix.SequenceCompareTo(nextKey) < 0)
            return newEntries.Length;
        int low = 1;
        int high = newEntries.Length - 1;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (newEntries[middle].InlineKeySuffix.SequenceCompareTo(nextKey) < 0)
                low = middle + 1;
            else
                high = middle;
        }
        return low;
    }

    private int PutInBulk(NodePage leaf, int index, ReadOnlySpan<TreeNodeEntry> newEntries)
    {
        int existingCount = builder.CollectEntries(leaf, 0);
        // Park the entries after the insertion point at the end of the array.
        int tailCount = existingCount - index;
        Span<TreeNodeEntry> tail = _entries.AsSpan(_entries.Length - tailCount);
        _entries.AsSpan(index, tailCount).CopyTo(tail);
        Span<int> splitPoints = stackalloc int[TreeNodeSplitter.PagesPerSplitMax + 1];
        splitPoints.Clear();
        int pagesMax = tailCount > 0 ? TreeNodeSplitter.PagesPerSplitMax - 1 : TreeNodeSplitter.PagesPerSplitMax;
        int end = PackIntoPages(
            index, newEntries[..Math.Min(newEntries.Length, _entries.Length - existingCount)], splitPoints[..(pagesMax + 1)], out int fullPageCount);
        int count = end - index;
        UpdateSubtreeSummaries(newEntries[..count]);
        tail.CopyTo(_entries.AsSpan(end));
        ReadOnlySpan<TreeNodeEntry> allEntries = _entries.AsSpan(0, end + tailCount);
        if (fullPageCount == 0 && NodePageBuilder.MeasurePageBytes(allEntries, isLeaf: true) <= pageSizeBytes)
        {
            builder.Build(leaf, allEntries, leaf.PageNumber, 0, path.Transaction.Id);
            return count;
        }
        pagesMax = fullPageCount + 1;
        splitPoints[pagesMax] = end;
        if (tailCount > 0)
            splitPoints[++pagesMax] = allEntries.Length;
        splitter.DistributeAcrossPages(path.LeafDepth, allEntries, splitPoints[..(pagesMax + 1)], fullPageCount);
        return count;
    }

    // Merges new entries into the leaf if they sort between its first and last key, and so share its prefix. Returns 0 if there are too few. It
    // merges at most one page of entries, so the result fits in three pages.
    private int MergeIntoLeaf(NodePage leaf, ReadOnlySpan<TreeNodeEntry> newEntries)
    {
        int count = FindInsertIndexes(leaf, newEntries);
        if (count < BulkInsertEntriesMin)
            return 0;
        if (_mergedEntries.Length == 0)
            _mergedEntries = new TreeNodeEntry[_entries.Length];
        int mergedEntryCount = 0;
        for (int existingIndex = 0, newEntryIndex = 0; existingIndex < leaf.CellCount; existingIndex++)
        {
            // Long keys limit a page's prefix, which this path does not handle.
            if (leaf.IsLongKey(existingIndex))
                return 0;
            while (newEntryIndex < count && _insertIndexes[newEntryIndex] == existingIndex)
                _mergedEntries[mergedEntryCount++] = newEntries[newEntryIndex++];
            _mergedEntries[mergedEntryCount++] = TreeNodeEntry.FromPage(leaf, existingIndex);
        }
        Span<int> splitPoints = stackalloc int[TreeNodeSplitter.PagesPerSplitMax + 1];
        splitPoints.Clear();
        if (PackIntoPages(0, _mergedEntries.AsSpan(0, mergedEntryCount), splitPoints, out int fullPageCount) < mergedEntryCount)
            return 0;
        UpdateSubtreeSummaries(newEntries[..count]);
        splitPoints[fullPageCount + 1] = mergedEntryCount;
        if (fullPageCount == 0)
            builder.Build(leaf, _entries.AsSpan(0, mergedEntryCount), leaf.PageNumber, 0, path.Transaction.Id);
        else
            splitter.DistributeAcrossPages(
                path.LeafDepth, _entries.AsSpan(0, mergedEntryCount), splitPoints[..(fullPageCount + 2)], fullPageCount: 0);
        return count;
    }

    private int FindInsertIndexes(NodePage leaf, ReadOnlySpan<TreeNodeEntry> newEntries)
    {
        if (_insertIndexes.Length == 0)
            _insertIndexes = new int[pageSizeBytes / NodePage.SlotBytes];
        int count = 0;
        for (int bytes = NodePage.HeaderBytes; count < newEntries.Length; count++)
        {
            int insertIndex = leaf.LowerBound(newEntries[count].InlineKeySuffix, path.File, out bool exists);
            Invariant.Check(!exists);
            bytes += EntryBytesInLeaf(newEntries[count]) - leaf.PrefixLength;
            if (insertIndex == leaf.CellCount || bytes > pageSizeBytes)
                break;
            _insertIndexes[count] = insertIndex;
        }
        return count;
    }

    // Appends entries until the allowed pages are full. Returns the end index, and reports the number of full pages and their split points.
    private int PackIntoPages(int writeIndex, ReadOnlySpan<TreeNodeEntry> newEntries, Span<int> splitPoints, out int fullPageCount)
    {
        fullPageCount = 0;
        int prefixBytesMax = int.MaxValue;
        int bytes = NodePage.HeaderBytes;
        foreach (ref readonly TreeNodeEntry entry in _entries.AsSpan(0, writeIndex))
        {
            bytes += EntryBytesInLeaf(entry);
            prefixBytesMax = entry.IsLongKey ? LongKeyPrefixBytesMax : prefixBytesMax;
        }
        foreach (ref readonly TreeNodeEntry entry in newEntries)
        {
            int firstIndexOnPage = splitPoints[fullPageCount];
            bytes += EntryBytesInLeaf(entry);
            // A page's common prefix is stored only once.
            if (bytes > pageSizeBytes && writeIndex > firstIndexOnPage
                && bytes - Math.Min(prefixBytesMax,
                    TreeNodeEntry.CommonPrefixLength(_entries[firstIndexOnPage], entry)) * (writeIndex - firstIndexOnPage) > pageSizeBytes)
            {
                if (fullPageCount + 2 == splitPoints.Length)
                    return writeIndex;
                splitPoints[++fullPageCount] = writeIndex;
                bytes = NodePage.HeaderBytes + EntryBytesInLeaf(entry);
                prefixBytesMax = int.MaxValue;
            }
            _entries[writeIndex++] = entry;
        }
        return writeIndex;
    }

    private static int EntryBytesInLeaf(in TreeNodeEntry entry) =>
        NodePage.SlotBytes + NodePage.LeafCellHeaderBytes + entry.StoredKeyLength(0) + entry.PayloadLength;

    private void UpdateSubtreeSummaries(ReadOnlySpan<TreeNodeEntry> newEntries)
    {
        path.AdjustEntryCounts(newEntries.Length);
        foreach (ref readonly TreeNodeEntry entry in newEntries)
        {
            if ((entry.ValueLengthAndFlag & NodePage.ValueOverflowFlag) != 0)
            {
                path.MarkHasOverflow(path.LeafDepth);
                return;
            }
        }
    }
}
