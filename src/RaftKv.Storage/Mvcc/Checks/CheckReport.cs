namespace RaftKv.Storage.Mvcc;

/// <summary>The result of checking a store.</summary>
public sealed class CheckReport
{
    internal CheckReport(IReadOnlyList<string> defects, long pagesReachable, long pagesFree, long pages)
    {
        Defects = defects;
        PagesReachable = pagesReachable;
        PagesFree = pagesFree;
        Pages = pages;
    }

    /// <summary>One message for each defect, at most 100. The list is empty if the store is intact.</summary>
    public IReadOnlyList<string> Defects { get; }

    /// <summary>Pages that the trees, large values and the free list use.</summary>
    public long PagesReachable { get; }

    /// <summary>Pages that are free, or will be free when readers and the last checkpoint release them.</summary>
    public long PagesFree { get; }

    /// <summary>All pages of the file, excluding its header.</summary>
    public long Pages { get; }

    /// <summary>Whether nothing is wrong.</summary>
    public bool IsClean => Defects.Count == 0;
}
