using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Tracks the free pages, and the freed pages that are waiting to become reusable. Only the writer uses this class, under its lock.
/// </summary>
/// <remarks>
/// Every page is exactly one of: reachable from the working root, free, or waiting. A freed page waits for the readers that began before it was
/// freed. If a checkpoint contains the page, the page is then evicted from memory. It also waits for the next durable checkpoint, and for any backup
/// of the last checkpoint. A short-lived page, which was created and freed during a reader's lifetime, does not wait for that reader. Otherwise the
/// file would grow by everything that is written during a backup. If a checkpoint contains a short-lived page, the page first waits for the next
/// durable checkpoint.
/// </remarks>
internal sealed class PageFreeList
{
    /// <summary>The age in transactions at which a reader counts as long-running.</summary>
    public const int LongReaderAgeTransactions = 64;

    private readonly PageBitmap _freePages;
    private readonly Queue<PagesFreedByTransaction> _pagesAwaitingReaders = new();
    private readonly Queue<PagesFreedByTransaction> _pagesAwaitingCheckpoint = new();
    private readonly Queue<(PagesFreedByTransaction Pages, long Created)> _shortLivedPages = new();
    private readonly Queue<(PagesFreedByTransaction Pages, long Created)> _shortLivedPagesInCheckpoint = new();
    private readonly List<uint> _pagesBeingWritten = [];      // unreachable pages with a write in flight

    public PageFreeList(uint firstPage, PageBitmap freePages)
    {
        FirstDataPageNumber = firstPage;
        _freePages = freePages;
        PageCount = freePages.PageCount;
    }

    public uint FirstDataPageNumber { get; }

    /// <summary>Pages at or beyond this number were never handed out.</summary>
    public uint PageCount { get; private set; }

    /// <summary>Pages that can be handed out now without growing the file.</summary>
    public uint FreeCount => _freePages.SetBitCount;

    /// <summary>Pages freed but still reachable by a reader or a checkpoint.</summary>
    public long PendingFreeCount { get; private set; }

    /// <summary>Whether the page can be handed out.</summary>
    public bool IsFree(uint page) => _freePages[page];

    public uint TakePage()
    {
        uint page = _freePages.TakeLowestPage();
        return page != 0 ? page : AllocateAtEnd(1);
    }

    /// <summary>Allocates consecutive pages.</summary>
    public uint TakeContiguous(uint pageCount)
    {
        uint page = pageCount == 1 ? _freePages.TakeLowestPage() : _freePages.TakeContiguous(pageCount, PageCount);
        return page != 0 ? page : AllocateAtEnd(pageCount);
    }

    /// <summary>Allocates consecutive free pages that end before a page, or returns 0 if there are none. It never grows the file.</summary>
    public uint TakeContiguousBefore(uint pageCount, uint beforePage) => _freePages.TakeContiguous(pageCount, beforePage);

    /// <summary>Removes the free pages at the end from the page count.</summary>
    public void TrimTrailingFreePages()
    {
        uint count = PageCount;
        while (count > FirstDataPageNumber && _freePages[count - 1])
            count--;
        _freePages.Truncate(count);
        PageCount = count;
    }

    /// <summary>Gives back pages that were never published.</summary>
    public void ReturnUnpublishedPage(uint page) => _freePages.Set(page);

    /// <summary>Queues the pages that <paramref name="transactionId"/> freed. Called when it commits.</summary>
    public void AddFreedPages(long transactionId, List<uint> pages, bool inCheckpoint)
    {
        if (pages.Count == 0)
            return;
        PendingFreeCount += pages.Count;
        _pagesAwaitingReaders.Enqueue(new PagesFreedByTransaction(transactionId, pages.ToArray(), inCheckpoint));
    }

    /// <summary>Queues freed pages that are younger than all long-running readers.</summary>
    /// <param name="transactionId">The committed transaction that freed the pages.</param>
    /// <param name="pages">The pages.</param>
    /// <param name="creatingTransactionId">The transaction that made the oldest of them.</param>
    /// <param name="inCheckpoint">Whether a checkpoint may contain the pages.</param>
    public void AddShortLivedPages(long transactionId, List<uint> pages, long creatingTransactionId, bool inCheckpoint)
    {
        if (pages.Count == 0)
            return;
        PendingFreeCount += pages.Count;
        (inCheckpoint ? _shortLivedPagesInCheckpoint : _shortLivedPages).Enqueue(
            (new PagesFreedByTransaction(transactionId, pages.ToArray(), inCheckpoint), creatingTransactionId));
    }

    /// <summary>Frees the short-lived pages that neither a reader nor a checkpoint can reach.</summary>
    /// <param name="currentTransactionId">The newest transaction.</param>
    /// <param name="durableTransactionId">Transaction of the last durable checkpoint.</param>
    /// <param name="readers">The running readers.</param>
    /// <param name="isBeingWritten">Whether a page has a write in flight. Such a page is freed after the write.</param>
    /// <param name="releasedPages">Receives the pages that are free now.</param>
    public void ReclaimShortLivedPages(
        long currentTransactionId, long durableTransactionId, ReaderRegistry readers, Func<uint, bool> isBeingWritten, List<uint> releasedPages)
    {
        // Check the checkpoint before the readers, because a backup of the last checkpoint may begin until the next checkpoint is durable.
        while (_shortLivedPagesInCheckpoint.TryPeek(out (PagesFreedByTransaction Pages, long Created) oldestBatch)
            && oldestBatch.Pages.TransactionId <= durableTransactionId)
            _shortLivedPages.Enqueue(_shortLivedPagesInCheckpoint.Dequeue());
        while (_shortLivedPages.TryPeek(out (PagesFreedByTransaction Pages, long Created) shortLivedBatch))
        {
            // Subtract 1, because a store check registers its snapshot as one transaction older than its root.
            if (!readers.HasSnapshotBetween(shortLivedBatch.Created - 1, shortLivedBatch.Pages.TransactionId))
                Release(shortLivedBatch.Pages, isBeingWritten, releasedPages);
            else if (shortLivedBatch.Pages.TransactionId > currentTransactionId - LongReaderAgeTransactions)
                return;
            else
                _pagesAwaitingReaders.Enqueue(shortLivedBatch.Pages);     // the blocking reader has become long-running too
            _shortLivedPages.Dequeue();
        }
    }

    /// <summary>Frees the pages that neither a checkpoint nor a reader at or after <paramref name="oldestSnapshot"/> can reach.</summary>
    /// <param name="oldestSnapshot">Transaction of the oldest root in use.</param>
    /// <param name="durableTransactionId">Transaction of the last durable checkpoint.</param>
    /// <param name="pagesMax">The approximate limit on the pages to process from each of the two queues.</param>
    /// <param name="releasedPages">Receives the pages that are free now.</param>
    /// <param name="isBeingWritten">Whether a page has a write in flight. Such a page is freed after the write.</param>
    /// <param name="evictablePages">Receives the pages that now wait only for a checkpoint, and can be evicted from memory.</param>
    /// <returns>Whether more pages may remain.</returns>
    public bool ReclaimUnreachablePages(
        long oldestSnapshot, long durableTransactionId, int pagesMax, Func<uint, bool> isBeingWritten, List<uint> releasedPages,
        List<uint> evictablePages)
    {
        if (_pagesBeingWritten.Count > 0)
            ReleaseWrittenPages(isBeingWritten, releasedPages);
        int pagesLeft = pagesMax;
        while (TryDequeue(_pagesAwaitingReaders, oldestSnapshot, ref pagesLeft, out PagesFreedByTransaction? freedBatch))
        {
            if (freedBatch.IsInCheckpoint)
            {
                evictablePages.AddRange(freedBatch.Pages);
                _pagesAwaitingCheckpoint.Enqueue(freedBatch);
            }
            else
            {
                Release(freedBatch, isBeingWritten, releasedPages);
            }
        }
        bool hasMore = pagesLeft <= 0;
        pagesLeft = pagesMax;
        while (TryDequeue(
            _pagesAwaitingCheckpoint, Math.Min(oldestSnapshot, durableTransactionId), ref pagesLeft, out PagesFreedByTransaction? freedBatch))
            Release(freedBatch, isBeingWritten, releasedPages);
        return hasMore || pagesLeft <= 0;
    }

    /// <summary>Returns the free pages for a checkpoint of the current root, which are all pages that the root does not reach.</summary>
    public PageBitmap GetFreePagesForCheckpoint()
    {
        PageBitmap freePages = _freePages.Copy();
        foreach (PagesFreedByTransaction freedBatch in _pagesAwaitingReaders)
            MarkAllFree(freePages, freedBatch);
        foreach (PagesFreedByTransaction freedBatch in _pagesAwaitingCheckpoint)
            MarkAllFree(freePages, freedBatch);
        foreach ((PagesFreedByTransaction freedBatch, _) in _shortLivedPages.Concat(_shortLivedPagesInCheckpoint))
            MarkAllFree(freePages, freedBatch);
        foreach (uint page in _pagesBeingWritten)
            freePages.Set(page);
        return freePages;
    }

    private static void MarkAllFree(PageBitmap freePages, PagesFreedByTransaction freedBatch)
    {
        foreach (uint page in freedBatch.Pages)
            freePages.Set(page);
    }

    private static bool TryDequeue(
        Queue<PagesFreedByTransaction> queue, long transactionIdMax, ref int pagesLeft, [NotNullWhen(true)] out PagesFreedByTransaction? freedBatch)
    {
        if (pagesLeft <= 0 || !queue.TryPeek(out freedBatch) || freedBatch.TransactionId > transactionIdMax)
        {
            freedBatch = null;
            return false;
        }
        pagesLeft -= queue.Dequeue().Pages.Length;
        return true;
    }

    private void Release(PagesFreedByTransaction freedBatch, Func<uint, bool> isBeingWritten, List<uint> releasedPages)
    {
        foreach (uint page in freedBatch.Pages)
        {
            if (isBeingWritten(page))
                _pagesBeingWritten.Add(page);
            else
                Release(page, releasedPages);
        }
    }

    private void ReleaseWrittenPages(Func<uint, bool> isBeingWritten, List<uint> releasedPages)
    {
        _pagesBeingWritten.RemoveAll(page =>
        {
            if (isBeingWritten(page))
                return false;
            Release(page, releasedPages);
            return true;
        });
    }

    private void Release(uint page, List<uint> releasedPages)
    {
        PendingFreeCount--;
        _freePages.Set(page);
        releasedPages.Add(page);
    }

    private uint AllocateAtEnd(uint pageCount)
    {
        uint page = PageCount;
        PageCount = checked(page + pageCount);
        _freePages.Grow(PageCount);
        return page;
    }

    private sealed class PagesFreedByTransaction(long transactionId, uint[] pages, bool isInCheckpoint)
    {
        public long TransactionId => transactionId;

        public bool IsInCheckpoint => isInCheckpoint;

        public uint[] Pages => pages;
    }
}
