using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The pages from a tree's root to a leaf, all writable by the current transaction.</summary>
internal sealed unsafe class TreePath(NodePageBuilder builder)
{
    private const int DepthMax = 32;

    private readonly PagePointer[] _pages = new PagePointer[DepthMax];
    private readonly int[] _indexes = new int[DepthMax];

    public TreeTransaction Transaction { get; private set; } = null!;

    public int Tree { get; private set; }

    /// <summary>Depth of the leaf; the root's is 0.</summary>
    public int Depth { get; private set; }

    public PageFile File => Transaction.Reader.File;

    public ref TreeRoot Root => ref Transaction.Trees[Tree];

    /// <summary>The page at a depth.</summary>
    public NodePage Page(int depth) => Transaction.Reader.Get(_pages[depth]);

    /// <summary>The slot that leads to the next depth.</summary>
    public int Index(int depth) => _indexes[depth];

    /// <summary>The number of descents made to change a leaf.</summary>
    public long DescentCount { get; private set; }

    /// <summary>Descends to the leaf whose range contains a key, and copies each page that the transaction does not own yet.</summary>
    public NodePage Descend(TreeTransaction transaction, int tree, ReadOnlySpan<byte> key)
    {
        DescentCount++;
        Transaction = transaction;
        Tree = tree;
        Depth = 0;
        PagePointer pointer = Root.Root;
        NodePage page = transaction.MakeWritable(ref pointer);
        Root = Root with { Root = pointer };
        _pages[0] = pointer;
        while (!page.IsLeaf)
        {
            Invariant.Check(Depth + 1 < DepthMax);
            int index = page.FindChild(key, File);
            _indexes[Depth] = index;
            PagePointer old = page.Child(index);
            pointer = old;
            NodePage child = transaction.MakeWritable(ref pointer);
            if (pointer.Page != old.Page)
                page.SetChild(index, pointer);
            _pages[++Depth] = pointer;
            page = child;
        }
        return page;
    }

    /// <summary>Returns the separator before the next leaf, or empty if this is the last leaf.</summary>
    public byte[] NextSeparator()
    {
        for (int depth = Depth - 1; depth >= 0; depth--)
        {
            NodePage page = Page(depth);
            if (_indexes[depth] + 1 < page.Count)
                return page.Key(_indexes[depth] + 1, File);
        }
        return [];
    }

    /// <summary>Adjusts the entry counts along the path.</summary>
    public void AdjustCounts(int change)
    {
        Root = Root with { Count = Root.Count + change };
        for (int depth = 0; depth < Depth; depth++)
        {
            NodePage page = Page(depth);
            page.SetSubtreeEntryCount(_indexes[depth], page.SubtreeEntryCount(_indexes[depth]) + change);
        }
    }

    /// <summary>Records in the branches above a depth that the subtree has an overflow run.</summary>
    public void MarkHasOverflow(int depth)
    {
        for (int above = 0; above < depth; above++)
            Page(above).SetHasOverflow(_indexes[above]);
    }

    /// <summary>Adds a new root with the old root as its only child. All depths increase by one.</summary>
    public void GrowRoot()
    {
        Invariant.Check(Depth + 1 < DepthMax);
        NodePage old = Page(0);
        byte* payload = stackalloc byte[NodePage.BranchCellHeaderBytes];
        NodePageBuilder.WriteChild(payload, _pages[0], old.Summarize());
        NodePage page = Transaction.NewPage(out PagePointer pointer);
        TreeNodeEntry onlyChild = TreeNodeEntry.FromBytes(null, 0, null, payload, NodePage.BranchCellHeaderBytes, 0);
        builder.Build(page, new ReadOnlySpan<TreeNodeEntry>(in onlyChild), pointer.Page, old.Level + 1, Transaction.Number);
        Root = Root with { Root = pointer };
        Array.Copy(_pages, 0, _pages, 1, Depth + 1);
        Array.Copy(_indexes, 0, _indexes, 1, Depth + 1);
        _pages[0] = pointer;
        _indexes[0] = 0;
        Depth++;
    }
}
