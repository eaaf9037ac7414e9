using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Appends values to the fragment tree and removes them, and keeps its leaves dense. See <see cref="ValueFragmentTree"/>.</summary>
/// <remarks>
/// A fragment may fill a whole leaf. The usual limit on a cell is not needed here, because no leaf of this tree is ever split in the middle.
/// </remarks>
internal sealed unsafe class ValueFragmentWriter(
    int pageSizeBytes, TreeWriter writer, NodePageBuilder builder, TreeNodeSplitter splitter, TreeNodeMerger merger)
{
    private const int TreeId = MetaPage.FragmentTreeId;
    public const int EntryOverheadBytes = NodePage.SlotBytes + NodePage.LeafCellHeaderBytes + ValueFragmentTree.KeyBytes;

    // A value is not cut to put less than this into a leaf, because every read of it would need another page.
    private const int SplitFragmentBytesMin = 32;

    // This many adjacent leaves are repacked once they fit into one page less. More would leave less free space, and write more pages per removal.
    private const int LeavesPerRepack = TreeNodeSplitter.PagesPerSplitMax + 1;

    private readonly WritableTreePath _path = writer.Path;
    private readonly int _leafCapacityBytes = pageSizeBytes - NodePage.HeaderBytes;
    private byte[] _repackBuffer = [];

    /// <summary>Appends bytes after the last fragment, and returns their position.</summary>
    public long Append(TreeTransaction transaction, ReadOnlySpan<byte> bytes)
    {
        NodePage leaf = FindWritableLastLeaf(transaction);
        long startPosition = leaf.CellCount == 0
            ? 0
            : ValueFragmentTree.PositionOf(leaf, leaf.CellCount - 1, _path.File) + leaf.Value(leaf.CellCount - 1).Length
                + ValueFragmentTree.UnusedPositionsBetweenValues;
        for (int writtenBytes = AppendFragment(leaf, startPosition, bytes); writtenBytes < bytes.Length;)
            writtenBytes += AppendFragment(FindWritableLastLeaf(transaction), startPosition + writtenBytes, bytes[writtenBytes..]);
        return startPosition;
    }

    /// <summary>Removes the fragments in a range of positions, which must begin and end with whole values.</summary>
    public void Remove(TreeTransaction transaction, long startPosition, long endPosition)
    {
        Span<byte> key = stackalloc byte[ValueFragmentTree.KeyBytes];
        Span<byte> endKey = stackalloc byte[ValueFragmentTree.KeyBytes];
        ValueFragmentTree.WriteKey(key, startPosition);
        ValueFragmentTree.WriteKey(endKey, endPosition);
        transaction.Reader.Pin();
        writer.DeleteRange(transaction, TreeId, key, endKey, isUnbounded: false);
        if (transaction.Trees[TreeId].Root.IsNone)
            return;
        writer.FindWritableLeaf(transaction, TreeId, key);
        if (!TryRepackAdjacentLeaves())
            return;
        _path.Descend(transaction, TreeId, key);
        merger.RebalancePath();
    }

    // The bytes of a leaf's entries without prefix compression. They fit a page whatever prefix its keys have later.
    private int UncompressedEntryBytes(NodePage leaf) =>
        leaf.UsedBytes(pageSizeBytes) - NodePage.HeaderBytes + ((leaf.CellCount - 1) * leaf.PrefixLength);

    public static bool HasRoom(int freeBytes, int bytes) => freeBytes >= EntryOverheadBytes + Math.Min(bytes, SplitFragmentBytesMin);

    private NodePage FindWritableLastLeaf(TreeTransaction transaction)
    {
        transaction.Reader.Pin();
        return writer.FindWritableLeaf(transaction, TreeId, [byte.MaxValue]);
    }

    // Appends as many bytes as fit into the last leaf, or into a new leaf if that is full. Returns how many.
    private int AppendFragment(NodePage leaf, long position, ReadOnlySpan<byte> bytes)
    {
        int freeBytes = _leafCapacityBytes - UncompressedEntryBytes(leaf);
        bool isLeafFull = !HasRoom(freeBytes, bytes.Length);
        int length = Math.Min(bytes.Length, (isLeafFull ? _leafCapacityBytes : freeBytes) - EntryOverheadBytes);
        byte* key = stackalloc byte[ValueFragmentTree.KeyBytes];
        ValueFragmentTree.WriteKey(new Span<byte>(key, ValueFragmentTree.KeyBytes), position);
        _path.AdjustEntryCounts(1);
        fixed (byte* bytesPointer = bytes)
        {
            TreeNodeEntry entry = TreeNodeEntry.FromBytes(key, ValueFragmentTree.KeyBytes, null, bytesPointer, length, length);
            if (!isLeafFull)
            {
                splitter.Insert(_path.LeafDepth, leaf.CellCount, [entry]);
                return length;
            }
            int entryCount = builder.CollectEntries(leaf, 0);
            builder.ScratchEntries[entryCount] = entry;
            splitter.DistributeAcrossPages(
                _path.LeafDepth, builder.ScratchEntries.AsSpan(0, entryCount + 1), [0, entryCount, entryCount + 1], fullPageCount: 1);
        }
        return length;
    }

    // Rewrites the leaves around the path's leaf into fewer pages, if they have enough free space.
    private bool TryRepackAdjacentLeaves()
    {
        if (_path.LeafDepth == 0 || _path.PageAt(_path.LeafDepth - 1) is not { CellCount: >= LeavesPerRepack } parent)
            return false;
        int firstChildIndex = Math.Clamp(_path.ChildIndexAt(_path.LeafDepth - 1) - 1, 0, parent.CellCount - LeavesPerRepack);
        Span<NodePage> leaves = stackalloc NodePage[LeavesPerRepack];
        (int bytes, int entryCount) = (0, 0);
        for (int i = 0; i < leaves.Length; i++)
        {
            leaves[i] = TreePointReader.GetChild(_path.Transaction.Reader, parent, firstChildIndex + i);
            (bytes, entryCount) = (bytes + UncompressedEntryBytes(leaves[i]), entryCount + leaves[i].CellCount);
        }
        // Each new page loses some bytes at its end, to a new fragment's header or because a cut would be too short.
        if (bytes > TreeNodeSplitter.PagesPerSplitMax * (_leafCapacityBytes - EntryOverheadBytes - SplitFragmentBytesMin))
            return false;
        Span<int> splitPoints = stackalloc int[TreeNodeSplitter.PagesPerSplitMax + 1];
        fixed (byte* buffer = ScratchBuffer.EnsureCapacity(ref _repackBuffer, TreeNodeSplitter.PagesPerSplitMax * pageSizeBytes))
        {
            int pageCount = ResplitValuesToFillPages(leaves, buffer, splitPoints);
            _path.AdjustEntryCounts(splitPoints[pageCount] - entryCount);
            splitter.DistributeAcrossPages(
                _path.LeafDepth, firstChildIndex, LeavesPerRepack, builder.ScratchEntries.AsSpan(0, splitPoints[pageCount]),
                splitPoints[..(pageCount + 1)],
                fullPageCount: 0);
        }
        return true;
    }

    // Copies the leaves' values into a buffer, and lists them in the builder as fragments that fill one page after another. Returns the page count.
    // The cuts are the first entry of each page, followed by the entry count.
    private int ResplitValuesToFillPages(ReadOnlySpan<NodePage> leaves, byte* buffer, Span<int> splitPoints)
    {
        (int entryCount, int pageCount, int freeBytes, long endPosition) = (0, 0, 0, -1);
        byte* key = null;
        foreach (NodePage leaf in leaves)
        {
            for (int i = 0; i < leaf.CellCount; i++)
            {
                long position = ValueFragmentTree.PositionOf(leaf, i, _path.File);
                for (ReadOnlySpan<byte> bytes = leaf.Value(i); !bytes.IsEmpty;)
                {
                    if (position != endPosition || freeBytes == 0)
                    {
                        if (!HasRoom(freeBytes, bytes.Length))
                            (splitPoints[pageCount++], freeBytes) = (entryCount, _leafCapacityBytes);
                        key = buffer;
                        ValueFragmentTree.WriteKey(new Span<byte>(key, ValueFragmentTree.KeyBytes), position);
                        buffer += ValueFragmentTree.KeyBytes;
                        freeBytes -= EntryOverheadBytes;
                        entryCount++;
                    }
                    int bytesToCopy = Math.Min(freeBytes, bytes.Length);
                    bytes[..bytesToCopy].CopyTo(new Span<byte>(buffer, bytesToCopy));
                    bytes = bytes[bytesToCopy..];
                    buffer += bytesToCopy;
                    freeBytes -= bytesToCopy;
                    endPosition = position += bytesToCopy;
                    int length = (int)(buffer - key) - ValueFragmentTree.KeyBytes;
                    builder.ScratchEntries[entryCount - 1] = TreeNodeEntry.FromBytes(
                        key, ValueFragmentTree.KeyBytes, null, key + ValueFragmentTree.KeyBytes, length, length);
                }
            }
        }
        splitPoints[pageCount] = entryCount;
        return pageCount;
    }
}
