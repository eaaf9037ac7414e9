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

    private readonly PageBitmap _free;
    private readonly Queue<FreedPages> _awaitingReaders = new();
    private readonly Queue<FreedPages> _awaitingCheckpoint = new();
    private readonly Queue<(FreedPages Pages, long Created)> _shortLived = new();
    private readonly Queue<(FreedPages Pages, long Created)> _shortLivedInCheckpoint = new();
    private readonly List<uint> _beingWritten = [];      // unreachable pages with a write in flight

    public PageFreeList(uint firstPage, PageBitmap free)
    {
        FirstPage = firstPage;
        _free = free;
        PageCount = free.PageCount;
    }

    public uint FirstPage { get; }

    /// <summary>Pages at or beyond this number were never handed out.</summary>
    public uint PageCount { get; private set; }

    /// <summary>Pages that can be handed out now without growing the file.</summary>
    public uint FreeCount => _free.Count;

    /// <summary>Pages freed but still reachable by a reader or a checkpoint.</summary>
    public long PendingFreeCount { get; private set; }

    /// <summary>Whether the page can be handed out.</summary>
    public bool IsFree(uint page) => _free[page];

    public uint Take()
    {
        uint page = _free.TakeOne();
        return page != 0 ? page : Extend(1);
    }

    /// <summary>Allocates consecutive pages.</summary>
    public uint TakeContiguous(uint length)
    {
        uint page = length == 1 ? _free.TakeOne() : _free.TakeContiguous(length, PageCount);
        return page != 0 ? page : Extend(length);
    }

    /// <summary>Allocates consecutive free pages that end before a page, or returns 0 if there are none. It never grows the file.</summary>
    public uint TakeContiguousBefore(uint length, uint before) => _free.TakeContiguous(length, before);

    /// <summary>Removes the free pages at the end from the page count.</summary>
    public void TrimTail()
    {
        uint count = PageCount;
        while (count > FirstPage && _free[count - 1])
            count--;
        _free.Truncate(count);
        PageCount = count;
    }

    /// <summary>Gives back pages that were never published.</summary>
    public void Return(uint page) => _free.Set(page);

    /// <summary>Queues the pages that <paramref name="transaction"/> freed. Called when it commits.</summary>
    public void AddFreed(long transaction, List<uint> pages, bool inCheckpoint)
    {
        if (pages.Count == 0)
            return;
        PendingFreeCount += pages.Count;
        _awaitingReaders.Enqueue(new FreedPages(transaction, pages.ToArray(), inCheckpoint));
    }

    /// <summary>Queues freed pages that are younger than all long-running readers.</summary>
    /// <param name="transaction">The committed transaction that freed the pages.</param>
    /// <param name="pages">The pages.</param>
    /// <param name="creatingTransaction">The transaction that made the oldest of them.</param>
    /// <param name="inCheckpoint">Whether a checkpoint may contain the pages.</param>
    public void AddShortLivedPages(long transaction, List<uint> pages, long creatingTransaction, bool inCheckpoint)
    {
        if (pages.Count == 0)
            return;
        PendingFreeCount += pages.Count;
        (inCheckpoint ? _shortLivedInCheckpoint : _shortLived).Enqueue(
            (new FreedPages(transaction, pages.ToArray(), inCheckpoint), creatingTransaction));
    }

    /// <summary>Frees the short-lived pages that neither a reader nor a checkpoint can reach.</summary>
    /// <param name="current">The newest transaction.</param>
    /// <param name="durableTransaction">Transaction of the last durable checkpoint.</param>
    /// <param name="readers">The running readers.</param>
    /// <param name="isBeingWritten">Whether a page has a write in flight. Such a page is freed after the write.</param>
    /// <param name="released">Receives the pages that are free now.</param>
    public void ReclaimShortLivedPages(
        long current, long durableTransaction, ReaderRegistry readers, Func<uint, bool> isBeingWritten, List<uint> released)
    {
        // Check the checkpoint before the readers, because a backup of the last checkpoint may begin until the next checkpoint is durable.
        while (_shortLivedInCheckpoint.TryPeek(out (FreedPages Pages, long Created) oldest) && oldest.Pages.Transaction <= durableTransaction)
            _shortLived.Enqueue(_shortLivedInCheckpoint.Dequeue());
        while (_shortLived.TryPeek(out (FreedPages Pages, long Created) shortLived))
        {
            // Subtract 1, because a store check registers its snapshot as one transaction older than its root.
            if (!readers.HasSnapshotBetween(shortLived.Created - 1, shortLived.Pages.Transaction))
                Release(shortLived.Pages, isBeingWritten, released);
            else if (shortLived.Pages.Transaction > current - LongReaderAgeTransactions)
                return;
            else
                _awaitingReaders.Enqueue(shortLived.Pages);     // the blocking reader has become long-running too
            _shortLived.Dequeue();
        }
    }

    /// <summary>Frees the pages that neither a checkpoint nor a reader at or after <paramref name="oldestSnapshot"/> can reach.</summary>
    /// <param name="oldestSnapshot">Transaction of the oldest root in use.</param>
    /// <param name="durableTransaction">Transaction of the last durable checkpoint.</param>
    /// <param name="pagesMax">The approximate limit on the pages to process from each of the two queues.</param>
    /// <param name="released">Receives the pages that are free now.</param>
    /// <param name="isBeingWritten">Whether a page has a write in flight. Such a page is freed after the write.</param>
    /// <param name="evictable">Receives the pages that now wait only for a checkpoint, and can be evicted from memory.</param>
    /// <returns>Whether more pages may remain.</returns>
    public bool Reclaim(
        long oldestSnapshot, long durableTransaction, int pagesMax, Func<uint, bool> isBeingWritten, List<uint> released, List<uint> evictable)
    {
        if (_beingWritten.Count > 0)
            ReleaseWritten(isBeingWritten, released);
        int budget = pagesMax;
        while (TryDequeue(_awaitingReaders, oldestSnapshot, ref budget, out FreedPages? freed))
        {
            if (freed.IsInCheckpoint)
            {
                evictable.AddRange(freed.Pages);
                _awaitingCheckpoint.Enqueue(freed);
            }
            else
            {
                Release(freed, isBeingWritten, released);
            }
        }
        bool hasMore = budget <= 0;
        budget = pagesMax;
        while (TryDequeue(_awaitingCheckpoint, Math.Min(oldestSnapshot, durableTransaction), ref budget, out FreedPages? freed))
            Release(freed, isBeingWritten, released);
        return hasMore || budget <= 0;
    }

    /// <summary>Returns the free pages for a checkpoint of the current root, which are all pages that the root does not reach.</summary>
    public PageBitmap GetFreePagesForCheckpoint()
    {
        PageBitmap free = _free.Copy();
        foreach (FreedPages freed in _awaitingReaders)
            SetAll(free, freed);
        foreach (FreedPages freed in _awaitingCheckpoint)
            SetAll(free, freed);
        foreach ((FreedPages freed, _) in _shortLived.Concat(_shortLivedInCheckpoint))
            SetAll(free, freed);
        foreach (uint page in _beingWritten)
            free.Set(page);
        return free;
    }

    private static void SetAll(PageBitmap free, FreedPages freed)
    {
        foreach (uint page in freed.Pages)
            free.Set(page);
    }

    private static bool TryDequeue(Queue<FreedPages> queue, long transactionMax, ref int budget, [NotNullWhen(true)] out FreedPages? freed)
    {
        if (budget <= 0 || !queue.TryPeek(out freed) || freed.Transaction > transactionMax)
        {
            freed = null;
            return false;
        }
        budget -= queue.Dequeue().Pages.Length;
        return true;
    }

    private void Release(FreedPages freed, Func<uint, bool> isBeingWritten, List<uint> released)
    {
        foreach (uint page in freed.Pages)
        {
            if (isBeingWritten(page))
                _beingWritten.Add(page);
            else
                Release(page, released);
        }
    }

    private void ReleaseWritten(Func<uint, bool> isBeingWritten, List<uint> released)
    {
        _beingWritten.RemoveAll(page =>
        {
            if (isBeingWritten(page))
                return false;
            Release(page, released);
            return true;
        });
    }

    private void Release(uint page, List<uint> released)
    {
        PendingFreeCount--;
        _free.Set(page);
        released.Add(page);
    }

    private uint Extend(uint length)
    {
        uint page = PageCount;
        PageCount = checked(page + length);
        _free.Grow(PageCount);
        return page;
    }

    private sealed class FreedPages(long transaction, uint[] pages, bool isInCheckpoint)
    {
        public long Transaction => transaction;

        public bool IsInCheckpoint => isInCheckpoint;

        public uint[] Pages => pages;
    }
}
