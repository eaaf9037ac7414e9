using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Inserts entries into the pages of a path. A full page redistributes its entries to its siblings, or splits.</summary>
/// <remarks>
/// An entry at the very end of a full leaf starts a new leaf, so that ascending loads produce full pages. Any other full leaf first redistributes to
/// up to two siblings (B*, Knuth 6.2.4). Branches split in the middle.
/// </remarks>
internal sealed unsafe class TreeNodeSplitter(int pageSizeBytes, NodePageBuilder builder, TreePath path)
{
    /// <summary>The most pages that one split or redistribution produces.</summary>
    public const int PagesPerSplitMax = 3;

    // A sibling takes part in redistribution if a fifth of it is free. With an eighth, pages refill too soon: random puts wrote a third more pages,
    // for a file that was only 2% smaller.
    private const int FreeSpaceDivisor = 5;

    private readonly TreeNodeEntry[] _entries = builder.Entries;
    private readonly TreeNodeEntry[] _separators = new TreeNodeEntry[PagesPerSplitMax - 1];

    /// <summary>Inserts consecutive entries. There is more than one only when a branch gets new separators.</summary>
    public void Insert(int depth, int index, ReadOnlySpan<TreeNodeEntry> added)
    {
        NodePage page = path.Page(depth);
        bool sharesPrefix = page.PrefixLength == 0 || (SharesPrefix(page, added[0]) && SharesPrefix(page, added[^1]));
        if (sharesPrefix && TryInsert(page, index, added))
            return;
        int count = builder.CollectEntries(page, 0);
        new Span<TreeNodeEntry>(_entries, index, count - index).CopyTo(_entries.AsSpan(index + added.Length));
        added.CopyTo(_entries.AsSpan(index));
        var entries = new ReadOnlySpan<TreeNodeEntry>(_entries, 0, count + added.Length);
        if (NodePageBuilder.Measure(entries, page.IsLeaf) <= pageSizeBytes)
            builder.Build(page, entries, page.Number, page.Level, path.Transaction.Number);
        else if (index == count || !page.IsLeaf || depth == 0 || !TryRedistribute(depth, entries.Length))
            Split(depth, entries, index, added.Length, sharesPrefix);
    }

    private static bool TryInsert(NodePage page, int index, ReadOnlySpan<TreeNodeEntry> added)
    {
        int bytes = 0;
        foreach (ref readonly TreeNodeEntry entry in added)
            bytes += CellLength(page, entry) + NodePage.SlotBytes;
        if (page.GapBytes < bytes)
            return false;
        for (int i = 0; i < added.Length; i++)
            Insert(page, index + i, added[i]);
        return true;
    }

    private static int CellLength(NodePage page, in TreeNodeEntry entry)
        => page.CellHeaderBytes + entry.StoredKeyLength(page.PrefixLength) + (page.IsLeaf ? entry.PayloadLength : 0);

    private static void Insert(NodePage page, int index, in TreeNodeEntry entry)
    {
        int prefix = page.PrefixLength;
        int cellLength = CellLength(page, entry);
        byte* rest = page.Start + page.CellsStart - cellLength + page.CellHeaderBytes;
        // The cell can be filled first, because it is in the free space that the shifted slots do not reach.
        entry.CopyStoredKey(prefix, rest);
        byte* cell = page.Insert(index, new ReadOnlySpan<byte>(rest, entry.InlineLength - prefix), entry.IsLongKey, cellLength);
        if (page.IsLeaf)
            *(ushort*)cell = (ushort)entry.ValueLengthAndFlag;
        byte* payload = page.IsLeaf ? rest + entry.StoredKeyLength(prefix) : cell;
        entry.Payload.CopyTo(new Span<byte>(payload, entry.PayloadLength));
    }

    private static bool SharesPrefix(NodePage page, in TreeNodeEntry entry)
    {
        ReadOnlySpan<byte> prefix = page.Prefix;
        if (entry.InlineLength < prefix.Length + (entry.IsLongKey ? NodePage.LongKeySuffixBytesMin : 0))
            return false;
        for (int i = 0; i < prefix.Length; i++)
        {
            if (entry.KeyByte(i) != prefix[i])
                return false;
        }
        return true;
    }

    // Redistributes a full leaf's gathered entries. It prefers an adjacent sibling with room, and then the next sibling beyond that. Otherwise it
    // splits two full leaves into three.
    private bool TryRedistribute(int depth, int count)
    {
        NodePage parent = path.Page(depth - 1);
        int index = path.Index(depth - 1);
        int last = parent.Count - 1;
        if (index > 0 && HasRoom(parent, index - 1))
            return TryRedistribute(depth, count, index - 1, 2, 2);
        if (index < last && HasRoom(parent, index + 1))
            return TryRedistribute(depth, count, index, 2, 2);
        if (index > 1 && HasRoom(parent, index - 2))
            return TryRedistribute(depth, count, index - 2, 3, 3);
        if (index + 1 < last && HasRoom(parent, index + 2))
            return TryRedistribute(depth, count, index, 3, 3);
        return last > 0 && TryRedistribute(depth, count, Math.Max(index - 1, 0), 2, 3);
    }

    private bool HasRoom(NodePage parent, int index)
        => path.Transaction.Reader.Get(parent.Child(index)).UsedBytes(pageSizeBytes) <= pageSizeBytes - pageSizeBytes / FreeSpaceDivisor;

    private bool TryRedistribute(int depth, int count, int first, int leaves, int pieces)
    {
        NodePage parent = path.Page(depth - 1);
        int index = path.Index(depth - 1);
        PageReader reader = path.Transaction.Reader;
        int at = 0;
        for (int i = first; i < index; i++)
            at += reader.Get(parent.Child(i)).Count;
        _entries.AsSpan(0, count).CopyTo(_entries.AsSpan(at));
        int total = 0;
        for (int i = first; i < first + leaves; i++)
            total = i == index ? total + count : builder.CollectEntries(reader.Get(parent.Child(i)), total);
        var entries = new ReadOnlySpan<TreeNodeEntry>(_entries, 0, total);
        Span<int> splitPoints = stackalloc int[pieces + 1];
        ChooseSplitPoints(entries, 0, splitPoints);
        if (AllPiecesFit(entries, splitPoints))
        {
            Distribute(depth, first, leaves, entries, splitPoints, fullPages: 0);
            return true;
        }
        _entries.AsSpan(at, count).CopyTo(_entries);
        return false;
    }

    // Chooses split points that give pieces of about equal size.
    private static void ChooseSplitPoints(ReadOnlySpan<TreeNodeEntry> entries, int prefixLength, Span<int> splitPoints)
    {
        int total = 0;
        foreach (ref readonly TreeNodeEntry entry in entries)
            total += SizeOf(entry, prefixLength);
        int pieces = splitPoints.Length - 1;
        int at = 0;
        int bytesBefore = 0;
        splitPoints[0] = 0;
        splitPoints[pieces] = entries.Length;
        for (int piece = 1; piece < pieces; piece++)
        {
            int cutMin = splitPoints[piece - 1] + 1;
            int cutMax = entries.Length - (pieces - piece);
            for (int size; at < cutMax; at++, bytesBefore += size)
            {
                size = SizeOf(entries[at], prefixLength);
                if (at >= cutMin && bytesBefore + size / 2 > total * piece / pieces)
                    break;
            }
            splitPoints[piece] = at;
        }
    }

    private static int SizeOf(in TreeNodeEntry entry, int prefixLength)
        => NodePage.SlotBytes + Math.Max(0, entry.StoredKeyLength(prefixLength)) + entry.PayloadLength;

    private bool AllPiecesFit(ReadOnlySpan<TreeNodeEntry> entries, ReadOnlySpan<int> splitPoints)
    {
        for (int piece = 0; piece + 1 < splitPoints.Length; piece++)
        {
            if (NodePageBuilder.Measure(entries[splitPoints[piece]..splitPoints[piece + 1]], true) > pageSizeBytes)
                return false;
        }
        return true;
    }

    private void Split(int depth, ReadOnlySpan<TreeNodeEntry> entries, int index, int added, bool sharesPrefix)
    {
        NodePage page = path.Page(depth);
        Span<int> splitPoints = stackalloc int[PagesPerSplitMax + 1];
        int pieces = 0;
        if (!sharesPrefix)
        {
            // An entry without the page's prefix gets its own page, so the others still fit. In a branch, a page's first key moves up.
            for (int i = 0; i < added; i++)
                AddSplitPoint(splitPoints, ref pieces, index + i);
            if (page.IsLeaf)
                AddSplitPoint(splitPoints, ref pieces, index + 1 < entries.Length ? index + 1 : 0);
        }
        else if (index + added == entries.Length)
        {
            AddSplitPoint(splitPoints, ref pieces, index);
            if (page.IsLeaf)
                path.Transaction.MarkFull(page.Number);
        }
        else
        {
            ChooseSplitPoints(entries, page.PrefixLength, splitPoints[..3]);
            pieces = 1;
        }
        splitPoints[++pieces] = entries.Length;
        Distribute(depth, entries, splitPoints[..(pieces + 1)], fullPages: 0);
    }

    /// <summary>Splits a page of the path into several pages.</summary>
    /// <param name="depth">The page's depth.</param>
    /// <param name="entries">The entries to distribute.</param>
    /// <param name="splitPoints">The first entry of each page, followed by the entry count.</param>
    /// <param name="fullPages">How many leading pages are full and unlikely to change.</param>
    public void Distribute(int depth, ReadOnlySpan<TreeNodeEntry> entries, ReadOnlySpan<int> splitPoints, int fullPages)
    {
        if (depth == 0)
            path.GrowRoot();
        depth = Math.Max(depth, 1);
        Distribute(depth, path.Index(depth - 1), 1, entries, splitPoints, fullPages);
    }

    private static void AddSplitPoint(Span<int> splitPoints, ref int pieces, int at)
    {
        if (at > 0)
            splitPoints[++pieces] = at;
    }

    /// <summary>Rebuilds consecutive children of the path's page above a depth, and adds or frees pages until each piece has one.</summary>
    public void Distribute(int depth, int first, int pages, ReadOnlySpan<TreeNodeEntry> entries, ReadOnlySpan<int> splitPoints, int fullPages)
    {
        TreeTransaction transaction = path.Transaction;
        NodePage parent = path.Page(depth - 1);
        int level = parent.Level - 1;
        int pieces = splitPoints.Length - 1;
        int keyCapacity = TreeLimits.CellBytesMax(pageSizeBytes) + OverflowReference.Bytes;
        byte* keys = stackalloc byte[PagesPerSplitMax * keyCapacity];
        byte* payloads = stackalloc byte[PagesPerSplitMax * NodePage.BranchCellHeaderBytes];
        Span<bool> isInScratch = stackalloc bool[PagesPerSplitMax];
        for (int piece = 0; piece < pieces; piece++)
        {
            ReadOnlySpan<TreeNodeEntry> part = entries[splitPoints[piece]..splitPoints[piece + 1]];
            PagePointer old = piece < pages ? parent.Child(first + piece) : PagePointer.None;
            PagePointer pointer;
            if (old.IsNone)
                transaction.NewPage(out pointer);
            else
                pointer = transaction.Replace(old);
            if (level > 0)
                transaction.BranchesNeedingChecksums.Add(pointer.Page);
            if (piece < fullPages)
                transaction.MarkFull(pointer.Page);
            isInScratch[piece] = pointer.Page == old.Page;
            NodePage built = isInScratch[piece]
                ? builder.BuildInScratch(piece, part, pointer.Page, level, transaction.Number)
                : builder.Write(transaction.Reader.Get(pointer), part, pointer.Page, level, transaction.Number);
            byte* payload = payloads + piece * NodePage.BranchCellHeaderBytes;
            NodePageBuilder.WriteChild(payload, pointer, built.Summarize());
            if (piece > 0)
                _separators[piece - 1] = Separator(entries[splitPoints[piece] - 1], part[0], level, keys + piece * keyCapacity, payload);
        }
        // Overwrite the old pages only now, because the entries pointed into them.
        for (int piece = 0; piece < pieces; piece++)
        {
            if (isInScratch[piece])
                builder.CopyFromScratch(piece, transaction.Reader.Get(*(PagePointer*)(payloads + piece * NodePage.BranchCellHeaderBytes)));
        }
        for (int i = pieces; i < pages; i++)
            transaction.Free(parent.Child(first + i).Page, transaction.Reader.Get(parent.Child(first + i)).Transaction);
        parent.SetChild(first, *(PagePointer*)payloads);
        parent.SetSummary(first, *(long*)(payloads + sizeof(PagePointer)));
        for (int i = 1; i < pages; i++)
        {
            transaction.FreeKeyOverflow(parent, first + 1);
            parent.Remove(first + 1);
        }
        ReadOnlySpan<TreeNodeEntry> separators = _separators.AsSpan(0, pieces - 1);
        foreach (ref readonly TreeNodeEntry separator in separators)
        {
            if (separator.IsLongKey)
                path.MarkHasOverflow(depth - 1);
        }
        if (!separators.IsEmpty)
            Insert(depth - 1, first + 1, separators);
    }

    // Returns the shortest key that separates two leaves. For branches, it returns the right branch's first key, which that branch does not store.
    private TreeNodeEntry Separator(in TreeNodeEntry left, in TreeNodeEntry right, int level, byte* key, byte* payload)
    {
        // A shortened key could fall inside the left leaf's last fragment, which may later be cut at a position beyond it.
        if (level > 0 || path.Tree == MetaPage.FragmentTree)
        {
            right.CopyStoredKey(0, key);
            return TreeNodeEntry.FromBytes(key, right.InlineLength, right.IsLongKey ? key + right.InlineLength : null, payload,
                NodePage.BranchCellHeaderBytes, 0);
        }
        int shared = TreeNodeEntry.CommonPrefixLength(left, right);
        bool differsInline = shared < right.InlineLength && (shared < left.InlineLength || !left.IsLongKey);
        if (!differsInline || shared >= TreeLimits.InlineKeyBytesMax(pageSizeBytes))
            return LongSeparator(left.CopyWholeKey(path.File), right.CopyWholeKey(path.File), key, payload);
        right.CopyKey(key, shared + 1);
        return TreeNodeEntry.FromBytes(key, shared + 1, null, payload, NodePage.BranchCellHeaderBytes, 0);
    }

    private TreeNodeEntry LongSeparator(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right, byte* key, byte* payload)
    {
        int length = left.CommonPrefixLength(right) + 1;
        bool isLong = length > TreeLimits.InlineKeyBytesMax(pageSizeBytes);
        int inline = isLong ? TreeLimits.LongKeyInlineBytes(pageSizeBytes) : length;
        right[..inline].CopyTo(new Span<byte>(key, inline));
        if (isLong)
            path.Transaction.WriteOverflow(right[inline..length]).Write(new Span<byte>(key + inline, OverflowReference.Bytes));
        return TreeNodeEntry.FromBytes(key, inline, isLong ? key + inline : null, payload, NodePage.BranchCellHeaderBytes, 0);
    }
}
