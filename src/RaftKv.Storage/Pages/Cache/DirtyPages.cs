namespace RaftKv.Storage.Pages;

/// <summary>
/// Tracks the pages whose only copy is in memory, in creation order, so that the writer can spill the oldest when there are too many
/// (<see cref="PageSpiller"/>). The cache's lock guards the count. Only the writer uses the order.
/// </summary>
internal sealed unsafe class DirtyPages(Lock cacheLock, PageTable table, FrameAllocator frames, int pageSizeBytes)
{
    // Background writes start when the dirty pages are within 1/SlackShare of their limit. Starting earlier would write pages that a checkpoint is
    // about to write.
    private const int SlackShare = 32;

    private Queue<uint> _unwritten = new();     // dirtied since the last freeze, oldest first; writer only
    private Queue<uint> _leftOver = new();      // dirtied before the last freeze
    private readonly Queue<uint> _returned = new();    // returned unwritten by the background thread; guarded by the cache's lock
    private int _toPrune;
    private long _count;

    /// <summary>The size of the dirty pages.</summary>
    public long Bytes => Volatile.Read(ref _count) * pageSizeBytes;

    /// <summary>Whether dirty pages use more than three quarters of the page budget.</summary>
    public bool IsOverLimit => Volatile.Read(ref _count) > frames.DirtyPagesMax;

    /// <summary>Whether dirty pages are close to their limit, so that background writes should start.</summary>
    public bool IsNearLimit => Volatile.Read(ref _count) > frames.DirtyPagesMax - frames.DirtyPagesMax / SlackShare;

    /// <summary>Hands pages to <see cref="BackgroundPageWriter"/> for writing. Writer only, between two changes.</summary>
    public void MarkBeingWritten(List<uint> pages)
    {
        lock (cacheLock)
        {
            foreach (uint page in pages)
                table.Find(page)->Dirty = PageEntry.BeingWritten;
        }
    }

    /// <summary>Whether a page is queued for a background write, and has not been changed since.</summary>
    public bool IsBeingWritten(uint page)
    {
        lock (cacheLock)
            return table.Find(page)->Dirty == PageEntry.BeingWritten;
    }

    /// <summary>
    /// Marks a handed-off page as dirty again before it is changed, whether or not it was written. Writer only, under the cache's lock.
    /// </summary>
    public void MarkDirtyAgain(uint page)
    {
        table.Find(page)->Dirty = PageEntry.InMemoryOnly;
        _unwritten.Enqueue(page);
    }

    /// <summary>Marks handed-off pages as dirty again if they were not written.</summary>
    public void RequeueUnwritten(List<uint> pages)
    {
        lock (cacheLock)
        {
            foreach (uint page in pages)
            {
                PageEntry* entry = table.Find(page);
                if (entry->Dirty != PageEntry.BeingWritten)
                    continue;
                entry->Dirty = PageEntry.InMemoryOnly;
                _returned.Enqueue(page);
            }
        }
    }

    /// <summary>Counts a page that has become dirty. Under the cache's lock.</summary>
    /// <param name="page">The page.</param>
    /// <param name="isChange">True if the writer created or will change the page. False if a checkpoint is sealing it.</param>
    public void Add(uint page, bool isChange)
    {
        _count++;
        if (isChange)
            _unwritten.Enqueue(page);
    }

    /// <summary>Decrements the count of dirty pages. Under the cache's lock.</summary>
    public void Remove() => _count--;

    /// <summary>Assigns the current dirty pages to the checkpoint that is starting. Writer only.</summary>
    /// <remarks>The checkpoint skips replaced pages that only an open reader can reach. Those pages are spilled afterwards.</remarks>
    public void AssignToCheckpoint()
    {
        if (_leftOver.Count == 0)
            (_unwritten, _leftOver) = (_leftOver, _unwritten);
        while (_unwritten.TryDequeue(out uint page))
            _leftOver.Enqueue(page);
        _toPrune = _leftOver.Count;
    }

    /// <summary>
    /// Removes the pages that the last checkpoint wrote from the queue, a few at a time. Returns true if more remain. Call it between transactions.
    /// </summary>
    public bool PruneLeftOver(int pages)
    {
        lock (cacheLock)
        {
            for (; pages > 0 && _toPrune > 0 && _leftOver.TryDequeue(out uint page); pages--, _toPrune--)
            {
                if (IsDirty(page))
                    _leftOver.Enqueue(page);
            }
        }
        return _toPrune > 0;
    }

    /// <summary>
    /// Takes the dirty pages that were not used since the last scan (second chance), oldest first. Writer only, with its reader pinned.
    /// </summary>
    /// <param name="pages">Receives them.</param>
    /// <param name="pagesMax">The maximum number of pages to take.</param>
    /// <param name="checkpointing">The newest transaction in the running checkpoint, or 0 if none is running.</param>
    public void TakeSpillable(List<uint> pages, int pagesMax, long checkpointing)
    {
        lock (cacheLock)
        {
            while (_returned.TryDequeue(out uint page))
                _unwritten.Enqueue(page);
        }
        if (checkpointing == 0)
            TakeSpillable(_leftOver, pages, pagesMax, checkpointing);
        TakeSpillable(_unwritten, pages, pagesMax, checkpointing);
    }

    /// <summary>Selects the given pages that are dirty and not part of a running checkpoint. Writer only, with its reader pinned.</summary>
    public void ListDirty(List<uint> pages, List<uint> dirty, long checkpointing)
    {
        foreach (uint page in pages)
        {
            if (IsDirty(page) && new NodePage((byte*)table.Find(page)->Frame).Transaction > checkpointing)
                dirty.Add(page);
        }
    }

    private void TakeSpillable(Queue<uint> queue, List<uint> pages, int pagesMax, long checkpointing)
    {
        for (int attempts = 4 * pagesMax; attempts > 0 && pages.Count < pagesMax && queue.TryDequeue(out uint page); attempts--)
        {
            if (!IsDirty(page))
                continue;
            PageEntry* entry = table.Find(page);
            if (new NodePage((byte*)entry->Frame).Transaction <= checkpointing)
                continue;
            if (entry->Referenced == 0)
            {
                pages.Add(page);
                continue;
            }
            entry->Referenced = 0;
            queue.Enqueue(page);
        }
    }

    private bool IsDirty(uint page)
    {
        PageEntry* entry = table.Find(page);
        return entry != null && Volatile.Read(ref entry->Dirty) == PageEntry.InMemoryOnly;
    }
}
