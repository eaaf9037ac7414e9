using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Checks a store: verifies every page of the trees, and that each page of the file is either used once or free.</summary>
internal sealed class StoreIntegrityChecker(TreeStore store, Action<StoreProgress>? progress = null)
{
    private const int PagesPerProgressReport = 1024;


    public CheckReport Run()
    {
        PageReader reader = store.BeginIntegrityCheckRead(
            out CommittedTreeState state, out PageBitmap freePages, out IReadOnlyList<uint> freeListPages);
        try
        {
            var checker = new TreeChecker(store, reader, freePages.PageCount);
            long pageCount = freePages.PageCount - store.File.FirstDataPageNumber;
            long usedPageCount = pageCount - freePages.SetBitCount;
            checker.OnPageReached = reachedPageCount =>
            {
                if (reachedPageCount % PagesPerProgressReport == 0)
                    progress?.Invoke(new StoreProgress(reachedPageCount, usedPageCount));
            };
            checker.Check(state.Trees);
            foreach (uint page in freeListPages)
                checker.MarkReached(page, "the free list");
            uint reachedPageCount = checker.ReachedPages.SetBitCount;
            for (uint page = store.File.FirstDataPageNumber; page < freePages.PageCount && checker.Defects.Count < TreeChecker.DefectsMax; page++)
            {
                if (freePages[page] == checker.ReachedPages[page])
                    checker.ReportDefect(freePages[page] ? $"page {page} is both free and in use" : $"page {page} is neither used nor free");
            }
            progress?.Invoke(new StoreProgress(reachedPageCount, usedPageCount));
            return new CheckReport(checker.Defects, reachedPageCount, freePages.SetBitCount, pageCount);
        }
        finally
        {
            store.EndRead(reader);
        }
    }
}
