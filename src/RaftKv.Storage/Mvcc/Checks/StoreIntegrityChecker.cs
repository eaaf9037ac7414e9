using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Checks a store: verifies every page of the trees, and that each page of the file is either used once or free.</summary>
internal sealed class StoreIntegrityChecker(TreeStore store, Action<StoreProgress>? progress = null)
{
    private const int PagesPerReport = 1024;


    public CheckReport Run()
    {
        PageReader reader = store.BeginCheck(out TreeState state, out PageBitmap free, out IReadOnlyList<uint> freeListPages);
        try
        {
            var checker = new TreeChecker(store, reader, free.PageCount);
            long pages = free.PageCount - store.File.FirstPage;
            long used = pages - free.Count;
            checker.PageReached = reached =>
            {
                if (reached % PagesPerReport == 0)
                    progress?.Invoke(new StoreProgress(reached, used));
            };
            checker.Check(state.Trees);
            foreach (uint page in freeListPages)
                checker.MarkReached(page, "the free list");
            uint reached = checker.ReachedPages.Count;
            for (uint page = store.File.FirstPage; page < free.PageCount && checker.Defects.Count < TreeChecker.DefectsMax; page++)
            {
                if (free[page] == checker.ReachedPages[page])
                    checker.Report(free[page] ? $"page {page} is both free and in use" : $"page {page} is neither used nor free");
            }
            progress?.Invoke(new StoreProgress(reached, used));
            return new CheckReport(checker.Defects, reached, free.Count, pages);
        }
        finally
        {
            store.EndRead(reader);
        }
    }
}
