using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The pages from a tree's root to a leaf, all writable by the current transaction.</summary>
internal sealed unsafe class WritableTreePath(NodePageBuilder builder)
{
    private const int DepthMax = 32;

    private readonly PagePointer[] _pages = new PagePointer[DepthMax];
    private readonly int[] _childIndexes = new int[DepthMax];

    public TreeTransaction Transaction { get; private set; } = null!;

    public int TreeId { get; private set; }

    /// <summary>Depth of the leaf; the root's is 0. After a failed descent, it is the depth of the last page that could be read.</summary>
    public int LeafDepth { get; private set; }

    /// <summary>False if the last descent could not read the root.</summary>
    public bool HasRoot => !_pages[0].IsNone;

    public PageFile File => Transaction.Reader.File;

    public ref TreeRoot Root => ref Transaction.Trees[TreeId];

    /// <summary>The page at a depth.</summary>
    public NodePage PageAt(int depth) => Transaction.Reader.GetPage(_pages[depth]);

    /// <summary>The slot that leads to the next depth.</summary>
    public int ChildIndexAt(int depth) => _childIndexes[depth];

    /// <summary>The number of descents made to change a leaf.</summary>
    public long DescentCount { get; private set; }

    /// <summary>Descends to the leaf whose range contains a key, and copies each page that the transaction does not own yet.</summary>
    public NodePage Descend(TreeTransaction transaction, int treeId, ReadOnlySpan<byte> key)
    {
        DescentCount++;
        Transaction = transaction;
        TreeId = treeId;
        LeafDepth = 0;
        _pages[0] = PagePointer.None;
        PagePointer pointer = Root.Root;
        NodePage page = transaction.MakeWritable(ref pointer);
        Root = Root with { Root = pointer };
        _pages[0] = pointer;
        while (!page.IsLeaf)
        {
            Invariant.Check(LeafDepth + 1 < DepthMax);
            int index = page.FindChildIndex(key, File);
            _childIndexes[LeafDepth] = index;
            PagePointer oldPointer = page.Child(index);
            pointer = oldPointer;
            NodePage child = transaction.MakeWritable(ref pointer);
            if (pointer.PageNumber != oldPointer.PageNumber)
                page.SetChild(index, pointer);
            _pages[++LeafDepth] = pointer;
            page = child;
        }
        return page;
    }

    /// <summary>Whether a descent for a key would end in this path's leaf.</summary>
    public bool LeadsTo(ReadOnlySpan<byte> key)
    {
        for (int depth = 0; depth < LeafDepth; depth++)
        {
            if (PageAt(depth).FindChildIndex(key, File) != _childIndexes[depth])
                return false;
        }
        return true;
    }

    /// <summary>Returns the separator before the next leaf, or empty if this is the last leaf.</summary>
    public byte[] GetNextLeafSeparator()
    {
        for (int depth = LeafDepth - 1; depth >= 0; depth--)
        {
            NodePage page = PageAt(depth);
            if (_childIndexes[depth] + 1 < page.CellCount)
                return page.Key(_childIndexes[depth] + 1, File);
        }
        return [];
    }

    /// <summary>Adjusts the entry counts along the path.</summary>
    public void AdjustEntryCounts(int delta)
    {
        Root = Root with { EntryCount = Root.EntryCount + delta };
        for (int depth = 0; depth < LeafDepth; depth++)
        {
            NodePage page = PageAt(depth);
            page.SetSubtreeEntryCount(_childIndexes[depth], page.SubtreeEntryCount(_childIndexes[depth]) + delta);
        }
    }

    /// <summary>Records in the branches above a depth that the subtree has an overflow run.</summary>
    public void MarkHasOverflow(int depth)
    {
        for (int ancestorDepth = 0; ancestorDepth < depth; ancestorDepth++)
            PageAt(ancestorDepth).MarkSubtreeHasOverflow(_childIndexes[ancestorDepth]);
    }

    /// <summary>Adds a new root with the old root as its only child. All depths increase by one.</summary>
    public void AddRootLevel()
    {
        Invariant.Check(LeafDepth + 1 < DepthMax);
        NodePage oldRoot = PageAt(0);
        PagePointer pointer = CreateRoot(_pages[0], oldRoot.ComputeSubtreeSummary(), oldRoot.Level + 1);
        Array.Copy(_pages, 0, _pages, 1, LeafDepth + 1);
        Array.Copy(_childIndexes, 0, _childIndexes, 1, LeafDepth + 1);
        _pages[0] = pointer;
        _childIndexes[0] = 0;
        LeafDepth++;
    }

    /// <summary>Adds a new root above a tree's only leaf, without reading that leaf. The path then ends at the new root.</summary>
    public void AddRootAboveUnreadLeaf()
    {
        _pages[0] = CreateRoot(Root.Root, Root.EntryCount, level: 1);
        Transaction.BranchesNeedingChecksums.Add(_pages[0].PageNumber);
    }

    private PagePointer CreateRoot(PagePointer child, long childSummary, int level)
    {
        byte* payload = stackalloc byte[NodePage.BranchCellHeaderBytes];
        NodePageBuilder.WriteChildPayload(payload, child, childSummary);
        NodePage page = Transaction.AllocatePage(out PagePointer pointer);
        TreeNodeEntry onlyChild = TreeNodeEntry.FromBytes(null, 0, null, payload, NodePage.BranchCellHeaderBytes, 0);
        builder.Build(page, new ReadOnlySpan<TreeNodeEntry>(in onlyChild), pointer.PageNumber, level, Transaction.Id);
        Root = Root with { Root = pointer };
        return pointer;
    }
}
