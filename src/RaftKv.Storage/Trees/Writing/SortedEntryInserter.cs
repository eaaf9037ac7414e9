using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Inserts new entries in key order, several leaves' worth at a time, so that each leaf is found and built only once. If they do not fit, the entries
/// after the insertion point move to their own leaf.
/// </summary>
internal sealed class SortedEntryInserter(int pageSizeBytes, NodePageBuilder builder, TreePath path, TreeNodeSplitter splitter)
{
    // The minimum number of entries for a bulk insert. Fewer entries are faster to insert one by one.
    private const int BulkEntriesMin = 4;

    // The longest prefix that a page can always use, even with long keys.
    private const int LongKeyPrefixBytesMax = TreeLimits.LongKeyInlineBytesMin - NodePage.LongKeySuffixBytesMin;

    private readonly TreeNodeEntry[] _entries = builder.Entries;
    private int[] _insertIndexes = [];
    private TreeNodeEntry[] _merged = [];

    /// <summary>
    /// Inserts the first entries into the path's leaf, where the first entry belongs, and into new leaves after it. Returns how many it inserted.
    /// </summary>
    public int Put(ReadOnlySpan<TreeNodeEntry> added)
    {
        NodePage leaf = path.Page(path.Depth);
        int index = leaf.LowerBound(added[0].Suffix, path.File, out bool exists);
        Invariant.Check(!exists);
        int count = CountBeforeNext(leaf, index, added);
        if (count >= BulkEntriesMin)
            return PutInBulk(leaf, index, added[..count]);
        if (index > 0 && added.Length >= BulkEntriesMin && Merge(leaf, added) is > 0 and int merged)
            return merged;
        UpdateSummaries(added[..1]);
        splitter.Insert(path.Depth, index, added[..1]);
        return 1;
    }

    // Counts the new entries that sort before the next existing entry, or before the next leaf.
    private int CountBeforeNext(NodePage leaf, int index, ReadOnlySpan<TreeNodeEntry> added)
    {
        ReadOnlySpan<byte> next = index < leaf.Count ? leaf.Key(index, path.File) : path.NextSeparator();
        if (next.IsEmpty || added[^1].Suffix.SequenceCompareTo(next) < 0)
            return added.Length;
        int low = 1;
        int high = added.Length - 1;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (added[middle].Suffix.SequenceCompareTo(next) < 0)
                low = middle + 1;
            else
                high = middle;
        }
        return low;
    }

    private int PutInBulk(NodePage leaf, int index, ReadOnlySpan<TreeNodeEntry> added)
    {
        int existingCount = builder.CollectEntries(leaf, 0);
        // Park the entries after the insertion point at the end of the array.
        int tailCount = existingCount - index;
        Span<TreeNodeEntry> tail = _entries.AsSpan(_entries.Length - tailCount);
        _entries.AsSpan(index, tailCount).CopyTo(tail);
        Span<int> splitPoints = stackalloc int[TreeNodeSplitter.PagesPerSplitMax + 1];
        splitPoints.Clear();
        int pieces = tailCount > 0 ? TreeNodeSplitter.PagesPerSplitMax - 1 : TreeNodeSplitter.PagesPerSplitMax;
        int end = Pack(index, added[..Math.Min(added.Length, _entries.Length - existingCount)], splitPoints[..(pieces + 1)], out int fullPages);
        int count = end - index;
        UpdateSummaries(added[..count]);
        tail.CopyTo(_entries.AsSpan(end));
        ReadOnlySpan<TreeNodeEntry> all = _entries.AsSpan(0, end + tailCount);
        if (fullPages == 0 && NodePageBuilder.Measure(all, isLeaf: true) <= pageSizeBytes)
        {
            builder.Build(leaf, all, leaf.Number, 0, path.Transaction.Number);
            return count;
        }
        pieces = fullPages + 1;
        splitPoints[pieces] = end;
        if (tailCount > 0)
            splitPoints[++pieces] = all.Length;
        splitter.Distribute(path.Depth, all, splitPoints[..(pieces + 1)], fullPages);
        return count;
    }

    // Merges new entries into the leaf if they sort between its first and last key, and so share its prefix. Returns 0 if there are too few. It
    // merges at most one page of entries, so the result fits in three pages.
    private int Merge(NodePage leaf, ReadOnlySpan<TreeNodeEntry> added)
    {
        int count = FindInsertIndexes(leaf, added);
        if (count < BulkEntriesMin)
            return 0;
        if (_merged.Length == 0)
            _merged = new TreeNodeEntry[_entries.Length];
        int length = 0;
        for (int existing = 0, next = 0; existing < leaf.Count; existing++)
        {
            // Long keys limit a page's prefix, which this path does not handle.
            if (leaf.IsLongKey(existing))
                return 0;
            while (next < count && _insertIndexes[next] == existing)
                _merged[length++] = added[next++];
            _merged[length++] = TreeNodeEntry.FromPage(leaf, existing);
        }
        Span<int> splitPoints = stackalloc int[TreeNodeSplitter.PagesPerSplitMax + 1];
        splitPoints.Clear();
        if (Pack(0, _merged.AsSpan(0, length), splitPoints, out int fullPages) < length)
            return 0;
        UpdateSummaries(added[..count]);
        splitPoints[fullPages + 1] = length;
        if (fullPages == 0)
            builder.Build(leaf, _entries.AsSpan(0, length), leaf.Number, 0, path.Transaction.Number);
        else
            splitter.Distribute(path.Depth, _entries.AsSpan(0, length), splitPoints[..(fullPages + 2)], fullPages: 0);
        return count;
    }

    private int FindInsertIndexes(NodePage leaf, ReadOnlySpan<TreeNodeEntry> added)
    {
        if (_insertIndexes.Length == 0)
            _insertIndexes = new int[pageSizeBytes / NodePage.SlotBytes];
        int count = 0;
        for (int bytes = NodePage.HeaderBytes; count < added.Length; count++)
        {
            int insertIndex = leaf.LowerBound(added[count].Suffix, path.File, out bool exists);
            Invariant.Check(!exists);
            bytes += SizeOf(added[count]) - leaf.PrefixLength;
            if (insertIndex == leaf.Count || bytes > pageSizeBytes)
                break;
            _insertIndexes[count] = insertIndex;
        }
        return count;
    }

    // Appends entries until the allowed pages are full. Returns the end index, and reports the number of full pages and their split points.
    private int Pack(int at, ReadOnlySpan<TreeNodeEntry> added, Span<int> splitPoints, out int fullPages)
    {
        fullPages = 0;
        int prefixMax = int.MaxValue;
        int bytes = NodePage.HeaderBytes;
        foreach (ref readonly TreeNodeEntry entry in _entries.AsSpan(0, at))
        {
            bytes += SizeOf(entry);
            prefixMax = entry.IsLongKey ? LongKeyPrefixBytesMax : prefixMax;
        }
        foreach (ref readonly TreeNodeEntry entry in added)
        {
            int first = splitPoints[fullPages];
            bytes += SizeOf(entry);
            // A page's common prefix is stored only once.
            if (bytes > pageSizeBytes && at > first
                && bytes - Math.Min(prefixMax, TreeNodeEntry.CommonPrefixLength(_entries[first], entry)) * (at - first) > pageSizeBytes)
            {
                if (fullPages + 2 == splitPoints.Length)
                    return at;
                splitPoints[++fullPages] = at;
                bytes = NodePage.HeaderBytes + SizeOf(entry);
                prefixMax = int.MaxValue;
            }
            _entries[at++] = entry;
        }
        return at;
    }

    private static int SizeOf(in TreeNodeEntry entry) =>
        NodePage.SlotBytes + NodePage.LeafCellHeaderBytes + entry.StoredKeyLength(0) + entry.PayloadLength;

    private void UpdateSummaries(ReadOnlySpan<TreeNodeEntry> added)
    {
        path.AdjustCounts(added.Length);
        foreach (ref readonly TreeNodeEntry entry in added)
        {
            if ((entry.ValueLengthAndFlag & NodePage.OverflowFlag) != 0)
            {
                path.MarkHasOverflow(path.Depth);
                return;
            }
        }
    }
}
