using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Inserts new entries in key order, several leaves' worth at a time, so that each leaf is found and built only once. If they do not fit, the entries
/// after the insertion point move to their own leaf.
/// </summary>
internal sealed class SequenceWriter(int pageSizeBytes, NodeBuilder builder, TreePath path, NodeSplitter splitter)
{
    // The minimum number of entries for a bulk insert. Fewer entries are faster to insert one by one.
    private const int TogetherMin = 4;

    // The longest prefix that a page can always use, even with long keys.
    private const int LongPrefixMax = TreeLimits.LongInlineBytesMin - NodePage.LongRestBytesMin;

    private readonly NodeEntry[] _entries = builder.Entries;
    private int[] _places = [];
    private NodeEntry[] _merged = [];

    /// <summary>
    /// Inserts the first entries into the path's leaf, where the first entry belongs, and into new leaves after it. Returns how many it inserted.
    /// </summary>
    public int Put(ReadOnlySpan<NodeEntry> added)
    {
        NodePage leaf = path.Page(path.Depth);
        int index = leaf.LowerBound(added[0].Rest, path.File, out bool isThere);
        Invariant.Check(!isThere);
        int count = CountBeforeNext(leaf, index, added);
        if (count >= TogetherMin)
            return PutTogether(leaf, index, added[..count]);
        if (index > 0 && added.Length >= TogetherMin && Merge(leaf, added) is > 0 and int merged)
            return merged;
        Note(added[..1]);
        splitter.Insert(path.Depth, index, added[..1]);
        return 1;
    }

    // Counts the new entries that sort before the next existing entry, or before the next leaf.
    private int CountBeforeNext(NodePage leaf, int index, ReadOnlySpan<NodeEntry> added)
    {
        ReadOnlySpan<byte> next = index < leaf.Count ? leaf.Key(index, path.File) : path.NextSeparator();
        if (next.IsEmpty || added[^1].Rest.SequenceCompareTo(next) < 0)
            return added.Length;
        int low = 1;
        int high = added.Length - 1;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (added[middle].Rest.SequenceCompareTo(next) < 0)
                low = middle + 1;
            else
                high = middle;
        }
        return low;
    }

    private int PutTogether(NodePage leaf, int index, ReadOnlySpan<NodeEntry> added)
    {
        int before = builder.Gather(leaf, 0);
        // Park the entries after the insertion point at the end of the array.
        int behind = before - index;
        Span<NodeEntry> rest = _entries.AsSpan(_entries.Length - behind);
        _entries.AsSpan(index, behind).CopyTo(rest);
        Span<int> cuts = stackalloc int[NodeSplitter.PagesMax + 1];
        cuts.Clear();
        int pieces = behind > 0 ? NodeSplitter.PagesMax - 1 : NodeSplitter.PagesMax;
        int end = Pack(index, added[..Math.Min(added.Length, _entries.Length - before)], cuts[..(pieces + 1)], out int full);
        int count = end - index;
        Note(added[..count]);
        rest.CopyTo(_entries.AsSpan(end));
        ReadOnlySpan<NodeEntry> all = _entries.AsSpan(0, end + behind);
        if (full == 0 && NodeBuilder.Measure(all, leaf: true) <= pageSizeBytes)
        {
            builder.Build(leaf, all, leaf.Number, 0, path.Transaction.Number);
            return count;
        }
        pieces = full + 1;
        cuts[pieces] = end;
        if (behind > 0)
            cuts[++pieces] = all.Length;
        splitter.Spread(path.Depth, all, cuts[..(pieces + 1)], full);
        return count;
    }

    // Merges new entries into the leaf if they sort between its first and last key, and so share its prefix. Returns 0 if there are too few. It
    // merges at most one page of entries, so the result fits in three pages.
    private int Merge(NodePage leaf, ReadOnlySpan<NodeEntry> added)
    {
        int count = FindPlaces(leaf, added);
        if (count < TogetherMin)
            return 0;
        if (_merged.Length == 0)
            _merged = new NodeEntry[_entries.Length];
        int length = 0;
        for (int own = 0, next = 0; own < leaf.Count; own++)
        {
            // Long keys limit a page's prefix, which this path does not handle.
            if (leaf.IsLong(own))
                return 0;
            while (next < count && _places[next] == own)
                _merged[length++] = added[next++];
            _merged[length++] = NodeEntry.FromPage(leaf, own);
        }
        Span<int> cuts = stackalloc int[NodeSplitter.PagesMax + 1];
        cuts.Clear();
        if (Pack(0, _merged.AsSpan(0, length), cuts, out int full) < length)
            return 0;
        Note(added[..count]);
        cuts[full + 1] = length;
        if (full == 0)
            builder.Build(leaf, _entries.AsSpan(0, length), leaf.Number, 0, path.Transaction.Number);
        else
            splitter.Spread(path.Depth, _entries.AsSpan(0, length), cuts[..(full + 2)], full: 0);
        return count;
    }

    private int FindPlaces(NodePage leaf, ReadOnlySpan<NodeEntry> added)
    {
        if (_places.Length == 0)
            _places = new int[pageSizeBytes / NodePage.SlotBytes];
        int count = 0;
        for (int bytes = NodePage.HeaderBytes; count < added.Length; count++)
        {
            int place = leaf.LowerBound(added[count].Rest, path.File, out bool isThere);
            Invariant.Check(!isThere);
            bytes += Bytes(added[count]) - leaf.PrefixLength;
            if (place == leaf.Count || bytes > pageSizeBytes)
                break;
            _places[count] = place;
        }
        return count;
    }

    // Appends entries until the allowed pages are full. Returns the end index, and reports the number of full pages and their split points.
    private int Pack(int at, ReadOnlySpan<NodeEntry> added, Span<int> cuts, out int full)
    {
        full = 0;
        int prefixMax = int.MaxValue;
        int bytes = NodePage.HeaderBytes;
        foreach (ref readonly NodeEntry entry in _entries.AsSpan(0, at))
        {
            bytes += Bytes(entry);
            prefixMax = entry.IsLong ? LongPrefixMax : prefixMax;
        }
        foreach (ref readonly NodeEntry entry in added)
        {
            int first = cuts[full];
            bytes += Bytes(entry);
            // A page's common prefix is stored only once.
            if (bytes > pageSizeBytes && at > first
                && bytes - Math.Min(prefixMax, NodeEntry.Shared(_entries[first], entry)) * (at - first) > pageSizeBytes)
            {
                if (full + 2 == cuts.Length)
                    return at;
                cuts[++full] = at;
                bytes = NodePage.HeaderBytes + Bytes(entry);
                prefixMax = int.MaxValue;
            }
            _entries[at++] = entry;
        }
        return at;
    }

    private static int Bytes(in NodeEntry entry) => NodePage.SlotBytes + NodePage.LeafCellBytes + entry.StoredLength(0) + entry.PayloadLength;

    private void Note(ReadOnlySpan<NodeEntry> added)
    {
        path.Recount(added.Length);
        foreach (ref readonly NodeEntry entry in added)
        {
            if ((entry.Info & NodePage.RunFlag) != 0)
            {
                path.NoteRun(path.Depth);
                return;
            }
        }
    }
}
