using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Deletes a range of keys from a tree. Subtrees inside the range are dropped whole, and their leaves are read only if they reference overflow runs.
/// The pages at the two edges are then merged with their siblings.
/// </summary>
internal sealed class TreeRangeDeleter(NodePageBuilder builder, WritableTreePath path, TreeNodeMerger merger)
{
    // Two rounds are needed, because the edges' parents may have to merge before their children can.
    private const int RebalanceRounds = 2;

    private TreeTransaction _transaction = null!;
    private bool _keepsOverflowPages;

    /// <summary>Deletes the keys from an inclusive start to an exclusive end, or to the last key if the range is open.</summary>
    /// <returns>The number of deleted keys.</returns>
    public long Delete(
        TreeTransaction transaction, int treeId, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, bool isUnbounded, bool keepsOverflowPages)
    {
        _transaction = transaction;
        _keepsOverflowPages = keepsOverflowPages;
        TreeRoot originalRoot = transaction.Trees[treeId];
        if (originalRoot.Root.IsNone)
            return 0;
        transaction.Reader.Pin();
        PagePointer pointer = originalRoot.Root;
        RemoveFromSubtree(ref pointer, new KeyRangeBounds(from, false, to, isUnbounded));
        ref TreeRoot root = ref transaction.Trees[treeId];
        NodePage page = transaction.Reader.GetPage(pointer);
        root = new TreeRoot(pointer, page.CountLeafEntries());
        if (page.CellCount == 0)
        {
            transaction.FreePage(pointer.PageNumber, page.TransactionId);
            root = default;
        }
        for (int round = 0; round < RebalanceRounds && !root.Root.IsNone; round++)
        {
            path.Descend(transaction, treeId, from);
            merger.RebalancePath();
            if (isUnbounded || root.Root.IsNone)
                continue;
            path.Descend(transaction, treeId, to);
            merger.RebalancePath();
        }
        return originalRoot.EntryCount - root.EntryCount;
    }

    // The bounds of the range within a page. An open bound means that the range continues in the sibling.
    private readonly ref struct KeyRangeBounds(ReadOnlySpan<byte> from, bool isUnboundedLeft, ReadOnlySpan<byte> to, bool isUnboundedRight)
    {
        public ReadOnlySpan<byte> From { get; } = from;

        public bool IsUnboundedLeft => isUnboundedLeft;

        public ReadOnlySpan<byte> To { get; } = to;

        public bool IsUnboundedRight => isUnboundedRight;
    }

    // Removes the range from a subtree, and leaves its root page writable and possibly empty. No page address is kept across a pin.
    private void RemoveFromSubtree(ref PagePointer pointer, KeyRangeBounds bounds)
    {
        NodePage page = _transaction.MakeWritable(ref pointer);
        PageFile file = _transaction.Reader.File;
        if (page.IsLeaf)
        {
            RemoveEntries(page, bounds.IsUnboundedLeft ? 0 : page.LowerBound(bounds.From, file, out _),
                bounds.IsUnboundedRight ? page.CellCount : page.LowerBound(bounds.To, file, out _));
            return;
        }
        int firstChildIndex = bounds.IsUnboundedLeft ? -1 : page.FindChildIndex(bounds.From, file);
        int lastChildIndex = bounds.IsUnboundedRight ? page.CellCount : page.FindChildIndex(bounds.To, file);
        if (firstChildIndex == lastChildIndex)
        {
            RemoveFromChild(pointer, firstChildIndex, bounds);
            return;
        }
        DropChildren(pointer, firstChildIndex + 1, lastChildIndex);
        if (!bounds.IsUnboundedRight)
            RemoveFromChild(pointer, firstChildIndex + 1, new KeyRangeBounds(bounds.From, true, bounds.To, false));
        if (!bounds.IsUnboundedLeft)
            RemoveFromChild(pointer, firstChildIndex, new KeyRangeBounds(bounds.From, false, bounds.To, true));
    }

    private void RemoveFromChild(PagePointer branch, int index, KeyRangeBounds bounds)
    {
        PagePointer child = _transaction.Reader.GetPage(branch).Child(index);
        RemoveFromSubtree(ref child, bounds);
        NodePage page = _transaction.Reader.GetPage(branch);
        NodePage childPage = _transaction.Reader.GetPage(child);
        page.SetChild(index, child);
        page.SetSubtreeSummary(index, childPage.ComputeSubtreeSummary());
        if (childPage.CellCount > 0)
            return;
        _transaction.FreePage(child.PageNumber, childPage.TransactionId);
        TreeNodeMerger.RemoveChild(_transaction, page, index);
    }

    private void RemoveEntries(NodePage leaf, int startIndex, int endIndex)
    {
        for (int i = startIndex; i < endIndex; i++)
            FreeOverflowData(leaf, i);
        int count = builder.CollectEntries(leaf, 0);
        builder.ScratchEntries.AsSpan(endIndex, count - endIndex).CopyTo(builder.ScratchEntries.AsSpan(startIndex));
        int remainingCount = count - Math.Max(0, endIndex - startIndex);
        builder.Build(leaf, builder.ScratchEntries.AsSpan(0, remainingCount), leaf.PageNumber, 0, _transaction.Id);
    }

    private void DropChildren(PagePointer branch, int startIndex, int endIndex)
    {
        NodePage page = _transaction.Reader.GetPage(branch);
        int level = page.Level - 1;
        var droppedChildren = new List<(PagePointer Page, bool HasNoOverflow)>(endIndex - startIndex);
        for (int i = startIndex; i < endIndex; i++)
        {
            droppedChildren.Add((page.Child(startIndex), page.SubtreeHasNoOverflow(startIndex)));
            TreeNodeMerger.RemoveChild(_transaction, page, startIndex);
        }
        foreach ((PagePointer child, bool hasNoOverflow) in droppedChildren)
            DropSubtree(child, level, hasNoOverflow);
    }

    private void DropSubtree(PagePointer pointer, int level, bool hasNoOverflow)
    {
        if (level == 0 && (hasNoOverflow || !_transaction.HasOverflowData))
        {
            _transaction.FreeWithoutReading(pointer.PageNumber);
            return;
        }
        _transaction.Reader.Pin();
        NodePage page = _transaction.Reader.GetPage(pointer);
        Invariant.Check(page.Level == level);
        _transaction.FreePage(pointer.PageNumber, page.TransactionId);
        var children = new List<(PagePointer Page, bool HasNoOverflow)>(page.IsLeaf ? 0 : page.CellCount);
        for (int i = 0; i < page.CellCount; i++)
        {
            FreeOverflowData(page, i);
            if (!page.IsLeaf)
                children.Add((page.Child(i), page.SubtreeHasNoOverflow(i)));
        }
        foreach ((PagePointer child, bool childHasNoOverflow) in children)
            DropSubtree(child, level - 1, childHasNoOverflow);
    }

    private void FreeOverflowData(NodePage page, int index)
    {
        _transaction.FreeKeyOverflow(page, index);
        if (!_keepsOverflowPages && page.IsLeaf)
            _transaction.FreeValue(page.GetValueReference(index));
    }
}
