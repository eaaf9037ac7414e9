using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The lists of pages that a transaction touches. The next transaction reuses them, to reduce garbage.</summary>
internal sealed class TransactionPageLists
{
    private const int RetainedCapacity = 64 << 10;

    public List<uint> Created { get; } = [];

    /// <summary>New branches whose child pointers may predate the newest checkpoint.</summary>
    public List<uint> BranchesNeedingChecksums { get; } = [];

    public List<uint> FreedDurable { get; } = [];

    public List<uint> FreedVolatile { get; } = [];

    public List<uint> FreedShortLived { get; } = [];

    public List<uint> FreedShortLivedDurable { get; } = [];

    public List<ValueReference> FreedFragments { get; } = [];

    /// <summary>Clears the lists, and releases the memory that only a very large transaction needs.</summary>
    public void Clear()
    {
        Clear(Created);
        Clear(BranchesNeedingChecksums);
        Clear(FreedDurable);
        Clear(FreedVolatile);
        Clear(FreedShortLived);
        Clear(FreedShortLivedDurable);
        Clear(FreedFragments);
    }

    private static void Clear<T>(List<T> pages)
    {
        pages.Clear();
        if (pages.Capacity > RetainedCapacity)
            pages.Capacity = RetainedCapacity;
    }
}
