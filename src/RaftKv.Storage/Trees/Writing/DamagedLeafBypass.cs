using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Lets appends continue when a tree's last leaf is damaged, by starting a new leaf as if the damaged one were full. The damaged leaf stays in the
/// tree, so reads of its entries and checks still report it.
/// </summary>
internal sealed unsafe class DamagedLeafBypass(int pageSizeBytes, WritableTreePath path, TreeNodeSplitter splitter)
{
    /// <summary>Adds an empty leaf after the page at which the path's descent has failed. The caller must put the key into that leaf.</summary>
    /// <param name="key">The key of that descent. It must sort after all keys of the tree, and fit a cell.</param>
    /// <returns>False if the damaged page is not a leaf.</returns>
    public bool TryAddLeaf(ReadOnlySpan<byte> key)
    {
        if (!path.HasRoot)
        {
            if (!IsDamagedRootALeaf())
                return false;
            path.AddRootAboveUnreadLeaf();
        }
        int parentDepth = path.LeafDepth;
        if (path.PageAt(parentDepth).Level != 1)
            return false;
        NodePage leaf = path.Transaction.AllocatePage(out PagePointer pointer);
        leaf.Clear(pointer.PageNumber, PageKind.Leaf, 0, path.Transaction.Id, pageSizeBytes);
        byte* payload = stackalloc byte[NodePage.BranchCellHeaderBytes];
        NodePageBuilder.WriteChildPayload(payload, pointer, leaf.ComputeSubtreeSummary());
        fixed (byte* separator = key)
        {
            splitter.Insert(
                parentDepth, path.PageAt(parentDepth).CellCount,
                [TreeNodeEntry.FromBytes(separator, key.Length, null, payload, NodePage.BranchCellHeaderBytes, 0)]);
        }
        return true;
    }

    // No parent records a root's level. The unverified header is trusted only if it agrees with the tree's entry count.
    private bool IsDamagedRootALeaf()
    {
        byte* header = stackalloc byte[NodePage.HeaderBytes];
        path.File.ReadUncheckedZeroPadded(path.File.OffsetOf(path.Root.Root.PageNumber), new Span<byte>(header, NodePage.HeaderBytes));
        return new NodePage(header) is { IsLeaf: true, Level: 0 } page && page.CellCount == path.Root.EntryCount;
    }
}
