namespace RaftKv.Storage.Pages;

/// <summary>
/// Tracks the pages whose only copy is in memory, in creation order, so that the writer can spill the oldest when there are too many
/// (<see cref="DirtyPageSpiller"/>). The cache's lock guards the count. Only the writer uses the order.
/// </summary>
internal sealed unsafe class DirtyPageTracker(Lock cacheLock, PageTable table, PageFrameAllocator frameAllocator, int pageSizeBytes)
{
    // Background writes start when the dirty pages are within 1/NearLimitMarginDivisor of their limit. Starting earlier would write pages that a
    // checkpoint is about to write.
    private const int NearLimitMarginDivisor = 32;

    // The queue of unwritten pages also lists pages that were freed since. It is compacted when it exceeds this length.
    private const int QueuedPerDirtyPageMax = 4;
    private const int QueuedPagesMin = 1024;

    // One spill takes only a share of a small cache's dirty pages. Otherwise it would write the pages that every batch changes.
    private const int SpillShareDivisor = 16;
    private const int PagesPerSpillMin = 32;
    private const int PagesPerSpillMax = 256;
    private const int ExaminedPerSpillMax = 1024;

    private Queue<uint> _unwrittenPages = new();     // dirtied since the last freeze, oldest first; writer only
    private Queue<uint> _dirtyBeforeCheckpoint = new();      // dirtied before the last freeze
    private readonly Queue<uint> _requeuedPages = new();    // returned unwritten by the background thread; guarded by the cache's lock
    private int _pagesLeftToPrune;
    private long _dirtyPageCount;

    /// <summary>The size of the dirty pages.</summary>
    public long DirtyBytes => Volatile.Read(ref _dirtyPageCount) * pageSizeBytes;

    /// <summary>Whether dirty pages use more than three quarters of the page budget.</summary>
    public bool IsOverLimit => Volatile.Read(ref _dirtyPageCount) > frameAllocator.DirtyPagesMax;

    /// <summary>Whether dirty pages are close to their limit, so that background writes should start.</summary>
    public bool IsNearLimit =>
        Volatile.Read(ref _dirtyPageCount) > frameAllocator.DirtyPagesMax - frameAllocator.DirtyPagesMax / NearLimitMarginDivisor;

    /// <summary>The most pages that one spill writes.</summary>
    public int PagesPerSpill => (int)Math.Clamp(frameAllocator.DirtyPagesMax / SpillShareDivisor, PagesPerSpillMin, PagesPerSpillMax);

    /// <summary>Hands pages to <see cref="BackgroundPageWriter"/> for writing. Writer only, between two changes.</summary>
    public void MarkBeingWritten(List<uint> pages)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            foreach (uint page in pages)
                table.Find(page)->DirtyState = PageTableEntry.BeingWritten;
        }
    }

    /// <summary>Whether a page is queued for a background write, and has not been changed since.</summary>
    public bool IsBeingWritten(uint page)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            PageTableEntry* entry = table.Find(page);
            return entry != null && entry->DirtyState == PageTableEntry.BeingWritten;
        }
    }

    /// <summary>
    /// Marks a handed-off page as dirty again before it is changed, whether or not it was written. Writer only, under the cache's lock.
    /// </summary>
    public void MarkDirtyAgain(uint page)
    {
        table.Find(page)->DirtyState = PageTableEntry.InMemoryOnly;
        _unwrittenPages.Enqueue(page);
    }

    /// <summary>Marks handed-off pages as dirty again if they were not written.</summary>
    public void RequeueUnwritten(List<uint> pages)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            foreach (uint page in pages)
            {
                if (!IsBeingWritten(page))
                    continue;
                table.Find(page)->DirtyState = PageTableEntry.InMemoryOnly;
                _requeuedPages.Enqueue(page);
            }
        }
    }

    /// <summary>Counts a page that has become dirty. Under the cache's lock.</summary>
    /// <param name="page">The page.</param>
    /// <param name="isWriterChange">True if the writer created or will change the page. False if a checkpoint is sealing it.</param>
    public void Add(uint page, bool isWriterChange)
    {
        _dirtyPageCount++;
        if (!isWriterChange)
            return;
        _unwrittenPages.Enqueue(page);
        if (_unwrittenPages.Count > QueuedPerDirtyPageMax * _dirtyPageCount + QueuedPagesMin)
            RemoveStaleQueueEntries();
    }

    /// <summary>Decrements the count of dirty pages. Under the cache's lock.</summary>
    public void DecrementCount() => _dirtyPageCount--;

    /// <summary>Assigns the current dirty pages to the checkpoint that is starting. Writer only.</summary>
    /// <remarks>The checkpoint skips replaced pages that only an open reader can reach. Those pages are spilled afterwards.</remarks>
    public void AssignToCheckpoint()
    {
        if (_dirtyBeforeCheckpoint.Count == 0)
            (_unwrittenPages, _dirtyBeforeCheckpoint) = (_dirtyBeforeCheckpoint, _unwrittenPages);
        while (_unwrittenPages.TryDequeue(out uint page))
            _dirtyBeforeCheckpoint.Enqueue(page);
        _pagesLeftToPrune = _dirtyBeforeCheckpoint.Count;
    }

    /// <summary>
    /// Removes the pages that the last checkpoint wrote from the queue, a few at a time. Returns true if more remain. Call it between transactions.
    /// </summary>
    public bool PruneCheckpointedPages(int pagesMax)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            for (; pagesMax > 0 && _pagesLeftToPrune > 0 && _dirtyBeforeCheckpoint.TryDequeue(out uint page); pagesMax--, _pagesLeftToPrune--)
            {
                if (IsDirty(page))
                    _dirtyBeforeCheckpoint.Enqueue(page);
            }
        }
        return _pagesLeftToPrune > 0;
    }

    /// <summary>
    /// Takes the dirty pages that were not used since the last scan (second chance), oldest first. Writer only, with its reader pinned.
    /// </summary>
    /// <param name="pages">Receives them.</param>
    /// <param name="checkpointTransactionId">The newest transaction in the running checkpoint, or 0 if none is running.</param>
    public void TakePagesToSpill(List<uint> pages, long checkpointTransactionId)
    {
        using (Uninterruptible.Enter(cacheLock))
        {
            while (_requeuedPages.TryDequeue(out uint page))
                _unwrittenPages.Enqueue(page);
        }
        int pagesMax = PagesPerSpill;
        if (checkpointTransactionId == 0)
            TakePagesToSpill(_dirtyBeforeCheckpoint, pages, pagesMax, checkpointTransactionId);
        TakePagesToSpill(_unwrittenPages, pages, pagesMax, checkpointTransactionId);
    }

    /// <summary>Selects the given pages that are dirty and not part of a running checkpoint. Writer only, with its reader pinned.</summary>
    public void CollectDirtyPages(List<uint> pages, List<uint> dirtyPages, long checkpointTransactionId)
    {
        foreach (uint page in pages)
        {
            if (IsDirty(page) && new NodePage((byte*)table.Find(page)->FrameAddress).TransactionId > checkpointTransactionId)
                dirtyPages.Add(page);
        }
    }

    private void TakePagesToSpill(Queue<uint> queue, List<uint> pages, int pagesMax, long checkpointTransactionId)
    {
        for (int attemptsLeft = ExaminedPerSpillMax; attemptsLeft > 0 && pages.Count < pagesMax && queue.TryDequeue(out uint page); attemptsLeft--)
        {
            if (!IsDirty(page))
                continue;
            PageTableEntry* entry = table.Find(page);
            if (new NodePage((byte*)entry->FrameAddress).TransactionId <= checkpointTransactionId)
                continue;
            if (entry->ReferencedBit == 0)
            {
                pages.Add(page);
                continue;
            }
            entry->ReferencedBit = 0;
            queue.Enqueue(page);
        }
    }

    // A spill examines a limited number of entries. If most were stale, a large transaction would dirty pages faster than they are written.
    private void RemoveStaleQueueEntries()
    {
        // A page number that was reused is listed several times. Its last entry has the page's true age.
        foreach (uint page in _unwrittenPages)
        {
            PageTableEntry* entry = table.Find(page);
            if (entry != null && entry->DirtyState == PageTableEntry.InMemoryOnly)
                entry->QueuedCount++;
        }
        for (int i = _unwrittenPages.Count; i > 0; i--)
        {
            uint page = _unwrittenPages.Dequeue();
            PageTableEntry* entry = table.Find(page);
            if (entry != null && entry->QueuedCount > 0 && --entry->QueuedCount == 0)
                _unwrittenPages.Enqueue(page);
        }
    }

    private bool IsDirty(uint page)
    {
        PageTableEntry* entry = table.Find(page);
        return entry != null && Volatile.Read(ref entry->DirtyState) == PageTableEntry.InMemoryOnly;
    }
}
