using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The lists of pages that a transaction touches. The next transaction reuses them, to reduce garbage.</summary>
internal sealed class TransactionPageLists
{
    private const int RetainedCapacity = 64 << 10;

    public List<uint> CreatedPages { get; } = [];

    /// <summary>New branches whose child pointers may predate the newest checkpoint.</summary>
    public List<uint> BranchesNeedingChecksums { get; } = [];

    public List<uint> FreedDurablePages { get; } = [];

    public List<uint> FreedVolatilePages { get; } = [];

    public List<uint> FreedShortLivedPages { get; } = [];

    public List<uint> FreedShortLivedDurablePages { get; } = [];

    public List<OutOfCellValueReference> FreedFragments { get; } = [];

    /// <summary>Clears the lists, and releases the memory that only a very large transaction needs.</summary>
    public void Clear()
    {
        Clear(CreatedPages);
        Clear(BranchesNeedingChecksums);
        Clear(FreedDurablePages);
        Clear(FreedVolatilePages);
        Clear(FreedShortLivedPages);
        Clear(FreedShortLivedDurablePages);
        Clear(FreedFragments);
    }

    private static void Clear<T>(List<T> pages)
    {
        pages.Clear();
        if (pages.Capacity > RetainedCapacity)
            pages.Capacity = RetainedCapacity;
    }
}
