using System.Runtime.InteropServices;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Packs sorted entries into a page, and stores their longest common prefix once. Each writer has its own instance, with scratch pages.
/// </summary>
internal sealed unsafe class NodePageBuilder : IDisposable
{
    private readonly int _pageSizeBytes;
    private readonly byte* _scratchPages;

    public NodePageBuilder(int pageSizeBytes, int scratchPageCount)
    {
        _pageSizeBytes = pageSizeBytes;
        _scratchPages = (byte*)NativeMemory.Alloc((nuint)(pageSizeBytes * scratchPageCount));
        ScratchEntries = new TreeNodeEntry[scratchPageCount * pageSizeBytes / NodePage.SlotBytes + scratchPageCount];
    }

    /// <summary>A buffer for the entries of as many pages as there are scratch pages, plus a few extra entries.</summary>
    public TreeNodeEntry[] ScratchEntries { get; }

    /// <summary>Lists a page's entries in <see cref="ScratchEntries"/>, and returns the end index. They are valid until the page changes.</summary>
    public int CollectEntries(NodePage page, int start)
    {
        int count = page.CellCount;
        for (int i = 0; i < count; i++)
            ScratchEntries[start + i] = TreeNodeEntry.FromPage(page, i);
        return start + count;
    }

    /// <summary>Writes the payload of a branch's entry.</summary>
    public static void WriteChildPayload(byte* payload, PagePointer pointer, long summary)
    {
        ((uint*)payload)[0] = pointer.PageNumber;
        ((uint*)payload)[1] = pointer.Checksum;
        ((long*)payload)[1] = summary;
    }

    /// <summary>Returns the size that the entries would have as one page. It may exceed the page size.</summary>
    public static int MeasurePageBytes(ReadOnlySpan<TreeNodeEntry> entries, bool isLeaf)
    {
        int prefixLength = SharedPrefixLength(entries, isLeaf);
        int cellHeaderBytes = isLeaf ? NodePage.LeafCellHeaderBytes : 0;
        int bytes = NodePage.HeaderBytes + prefixLength;
        for (int i = 0; i < entries.Length; i++)
            bytes += NodePage.SlotBytes + cellHeaderBytes + StoredKeyLengthOf(entries[i], i, prefixLength, isLeaf) + entries[i].PayloadLength;
        return bytes;
    }

    /// <summary>Writes the entries into <paramref name="page"/>, which may be the page they come from.</summary>
    public void Build(NodePage page, ReadOnlySpan<TreeNodeEntry> entries, uint pageNumber, int level, long transactionId)
    {
        BuildInScratch(0, entries, pageNumber, level, transactionId);
        CopyFromScratch(0, page);
    }

    /// <summary>Writes the entries into a scratch page. Use it to rebuild several pages that exchange entries.</summary>
    public NodePage BuildInScratch(int scratchPageIndex, ReadOnlySpan<TreeNodeEntry> entries, uint pageNumber, int level, long transactionId)
        => BuildInSeparatePage(new NodePage(_scratchPages + scratchPageIndex * _pageSizeBytes), entries, pageNumber, level, transactionId);

    /// <summary>Writes the entries into a page that stores none of them.</summary>
    public NodePage BuildInSeparatePage(NodePage page, ReadOnlySpan<TreeNodeEntry> entries, uint pageNumber, int level, long transactionId)
    {
        bool isLeaf = level == 0;
        int prefixLength = SharedPrefixLength(entries, isLeaf);
        page.Initialize(pageNumber, isLeaf ? PageKind.Leaf : PageKind.Branch, level, transactionId, _pageSizeBytes);
        if (prefixLength > 0)
        {
            int offset = _pageSizeBytes - prefixLength;
            entries[^1].CopyKey(page.StartAddress + offset, prefixLength);
            page.PrefixOffset = offset;
            page.PrefixLength = prefixLength;
            page.CellsStart = offset;
        }
        if (isLeaf)
            WriteLeafCells(page, entries, prefixLength);
        else
            WriteBranchCells(page, entries, prefixLength);
        page.CellCount = entries.Length;
        page.ZeroFreeSpace();
        return page;
    }

    /// <summary>Copies a prepared scratch page to its destination.</summary>
    public void CopyFromScratch(int scratchPageIndex, NodePage page)
        => Buffer.MemoryCopy(_scratchPages + scratchPageIndex * _pageSizeBytes, page.StartAddress, _pageSizeBytes, _pageSizeBytes);

    private static void WriteLeafCells(NodePage page, ReadOnlySpan<TreeNodeEntry> entries, int prefixLength)
    {
        int slotsEnd = NodePage.HeaderBytes + entries.Length * NodePage.SlotBytes;
        int offset = page.CellsStart;
        for (int i = 0; i < entries.Length; i++)
        {
            ref readonly TreeNodeEntry entry = ref entries[i];
            int keyBytes = entry.StoredKeyLength(prefixLength);
            offset -= NodePage.LeafCellHeaderBytes + keyBytes + entry.PayloadLength;
            Invariant.Check(offset >= slotsEnd);
            byte* suffix = page.StartAddress + offset + NodePage.LeafCellHeaderBytes;
            *(ushort*)(page.StartAddress + offset) = (ushort)entry.ValueLengthAndFlag;
            page.SetSlot(i, entry.CopyStoredKey(prefixLength, suffix), entry.IsLongKey, offset);
            entry.CopyPayload(suffix + keyBytes);
        }
        page.CellsStart = offset;
    }

    private static void WriteBranchCells(NodePage page, ReadOnlySpan<TreeNodeEntry> entries, int prefixLength)
    {
        int slotsEnd = NodePage.HeaderBytes + entries.Length * NodePage.SlotBytes;
        int offset = page.CellsStart;
        for (int i = 0; i < entries.Length; i++)
        {
            ref readonly TreeNodeEntry entry = ref entries[i];
            int keyBytes = StoredKeyLengthOf(entry, i, prefixLength, isLeaf: false);
            offset -= NodePage.BranchCellHeaderBytes + keyBytes;
            Invariant.Check(offset >= slotsEnd);
            byte* suffix = page.StartAddress + offset + NodePage.BranchCellHeaderBytes;
            entry.Payload.CopyTo(new Span<byte>(page.StartAddress + offset, NodePage.BranchCellHeaderBytes));
            page.SetSlot(i, keyBytes > 0 ? entry.CopyStoredKey(prefixLength, suffix) : default, entry.IsLongKey && keyBytes > 0, offset);
        }
        page.CellsStart = offset;
    }

    private static int StoredKeyLengthOf(in TreeNodeEntry entry, int index, int prefixLength, bool isLeaf)
        => !isLeaf && index == 0 ? 0 : entry.StoredKeyLength(prefixLength);

    private static int SharedPrefixLength(ReadOnlySpan<TreeNodeEntry> entries, bool isLeaf)
    {
        int firstKeyIndex = isLeaf ? 0 : 1;
        if (entries.Length - firstKeyIndex < 1)
            return 0;
        int sharedLength = TreeNodeEntry.CommonPrefixLength(entries[firstKeyIndex], entries[^1]);
        if (sharedLength <= TreeLimits.LongKeyInlineBytesMin - NodePage.LongKeySuffixBytesMin)
            return sharedLength;
        foreach (ref readonly TreeNodeEntry entry in entries[firstKeyIndex..])
        {
            if (entry.IsLongKey)
                sharedLength = Math.Min(sharedLength, entry.InlineKeyLength - NodePage.LongKeySuffixBytesMin);
        }
        return sharedLength;
    }

    public void Dispose() => NativeMemory.Free(_scratchPages);
}
