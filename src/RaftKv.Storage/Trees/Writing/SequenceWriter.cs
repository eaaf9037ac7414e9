using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Inserts new entries in key order, several leaves' worth at a time, so that each leaf is found and built only once. If they do not fit, the entries
/// after the insertion point move to their own leaf.
/// </summary>
internal sealed class SequenceWriter(int pageSizeBytes, NodeBuilder builder, TreePath path, NodeSplitter splitter)
{
    // The minimum number of entries for a bulk insert. Fewer entries are faster to insert one by one.
    private const int BulkMin = 4;

    // The longest prefix that a page can always use, even with long keys.
    private const int LongPrefixMax = TreeLimits.LongInlineBytesMin - NodePage.LongSuffixBytesMin;

    private readonly NodeEntry[] _entries = builder.Entries;
    private int[] _insertIndexes = [];
    private NodeEntry[] _merged = [];

    /// <summary>
    /// Inserts the first entries into the path's leaf, where the first entry belongs, and into new leaves after it. Returns how many it inserted.
    /// </summary>
    public int Put(ReadOnlySpan<NodeEntry> added)
    {
        NodePage leaf = path.Page(path.Depth);
        int index = leaf.LowerBound(added[0].Suffix, path.File, out bool exists);
        Invariant.Check(!exists);
        int count = CountBeforeNext(leaf, index, added);
        if (count >= BulkMin)
            return PutInBulk(leaf, index, added[..count]);
        if (index > 0 && added.Length >= BulkMin && Merge(leaf, added) is > 0 and int merged)
            return merged;
        UpdateSummaries(added[..1]);
        splitter.Insert(path.Depth, index, added[..1]);
        return 1;
    }

    // Counts the new entries that sort before the next existing entry, or before the next leaf.
    private int CountBeforeNext(NodePage leaf, int index, ReadOnlySpan<NodeEntry> added)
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

    private int PutInBulk(NodePage leaf, int index, ReadOnlySpan<NodeEntry> added)
    {
        int existingCount = builder.CollectEntries(leaf, 0);
        // Park the entries after the insertion point at the end of the array.
        int tailCount = existingCount - index;
        Span<NodeEntry> tail = _entries.AsSpan(_entries.Length - tailCount);
        _entries.AsSpan(index, tailCount).CopyTo(tail);
        Span<int> cuts = stackalloc int[NodeSplitter.PagesMax + 1];
        cuts.Clear();
        int pieces = tailCount > 0 ? NodeSplitter.PagesMax - 1 : NodeSplitter.PagesMax;
        int end = Pack(index, added[..Math.Min(added.Length, _entries.Length - existingCount)], cuts[..(pieces + 1)], out int fullPages);
        int count = end - index;
        UpdateSummaries(added[..count]);
        tail.CopyTo(_entries.AsSpan(end));
        ReadOnlySpan<NodeEntry> all = _entries.AsSpan(0, end + tailCount);
        if (fullPages == 0 && NodeBuilder.Measure(all, isLeaf: true) <= pageSizeBytes)
        {
            builder.Build(leaf, all, leaf.Number, 0, path.Transaction.Number);
            return count;
        }
        pieces = fullPages + 1;
        cuts[pieces] = end;
        if (tailCount > 0)
            cuts[++pieces] = all.Length;
        splitter.Distribute(path.Depth, all, cuts[..(pieces + 1)], fullPages);
        return count;
    }

    // Merges new entries into the leaf if they sort between its first and last key, and so share its prefix. Returns 0 if there are too few. It
    // merges at most one page of entries, so the result fits in three pages.
    private int Merge(NodePage leaf, ReadOnlySpan<NodeEntry> added)
    {
        int count = FindInsertIndexes(leaf, added);
        if (count < BulkMin)
            return 0;
        if (_merged.Length == 0)
            _merged = new NodeEntry[_entries.Length];
        int length = 0;
        for (int existing = 0, next = 0; existing < leaf.Count; existing++)
        {
            // Long keys limit a page's prefix, which this path does not handle.
            if (leaf.IsLongKey(existing))
                return 0;
            while (next < count && _insertIndexes[next] == existing)
                _merged[length++] = added[next++];
            _merged[length++] = NodeEntry.FromPage(leaf, existing);
        }
        Span<int> cuts = stackalloc int[NodeSplitter.PagesMax + 1];
        cuts.Clear();
        if (Pack(0, _merged.AsSpan(0, length), cuts, out int fullPages) < length)
            return 0;
        UpdateSummaries(added[..count]);
        cuts[fullPages + 1] = length;
        if (fullPages == 0)
            builder.Build(leaf, _entries.AsSpan(0, length), leaf.Number, 0, path.Transaction.Number);
        else
            splitter.Distribute(path.Depth, _entries.AsSpan(0, length), cuts[..(fullPages + 2)], fullPages: 0);
        return count;
    }

    private int FindInsertIndexes(NodePage leaf, ReadOnlySpan<NodeEntry> added)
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
    private int Pack(int at, ReadOnlySpan<NodeEntry> added, Span<int> cuts, out int fullPages)
    {
        fullPages = 0;
        int prefixMax = int.MaxValue;
        int bytes = NodePage.HeaderBytes;
        foreach (ref readonly NodeEntry entry in _entries.AsSpan(0, at))
        {
            bytes += SizeOf(entry);
            prefixMax = entry.IsLongKey ? LongPrefixMax : prefixMax;
        }
        foreach (ref readonly NodeEntry entry in added)
        {
            int first = cuts[fullPages];
            bytes += SizeOf(entry);
            // A page's common prefix is stored only once.
            if (bytes > pageSizeBytes && at > first
                && bytes - Math.Min(prefixMax, NodeEntry.CommonPrefixLength(_entries[first], entry)) * (at - first) > pageSizeBytes)
            {
                if (fullPages + 2 == cuts.Length)
                    return at;
                cuts[++fullPages] = at;
                bytes = NodePage.HeaderBytes + SizeOf(entry);
                prefixMax = int.MaxValue;
            }
            _entries[at++] = entry;
        }
        return at;
    }

    private static int SizeOf(in NodeEntry entry) => NodePage.SlotBytes + NodePage.LeafCellBytes + entry.StoredLength(0) + entry.PayloadLength;

    private void UpdateSummaries(ReadOnlySpan<NodeEntry> added)
    {
        path.AdjustCounts(added.Length);
        foreach (ref readonly NodeEntry entry in added)
        {
            if ((entry.Info & NodePage.RunFlag) != 0)
            {
                path.MarkHasRun(path.Depth);
                return;
            }
        }
    }
}
