namespace RaftKv.Storage.Pages;

/// <summary>
/// Pages whose only copy is in memory: how many there are, and in which order they were made, so that the writer can spill the oldest when
/// they become too many (<see cref="PageSpiller"/>). The count is guarded by the cache's lock, the order is the writer's.
/// </summary>
internal sealed unsafe class DirtyPages(Lock cacheLock, PageTable table, FrameSupply frames, int pageSizeBytes)
{
    // The part of the most there may be at which writing ahead begins. More would have pages written that a checkpoint was about to write.
    private const int SlackShare = 32;

    private Queue<uint> _unwritten = new();     // made or changed since the last freeze, oldest first; writer only
    private Queue<uint> _leftOver = new();      // made or changed before it
    private readonly Queue<uint> _notWritten = new();    // that somebody else was to write; guarded by the cache's lock
    private int _toSift;
    private long _count;

    /// <summary>Bytes of these pages.</summary>
    public long Bytes => Volatile.Read(ref _count) * pageSizeBytes;

    /// <summary>Whether they take more than three quarters of what the budget has for pages.</summary>
    public bool AreTooMany => Volatile.Read(ref _count) > frames.DirtyPagesMax;

    /// <summary>Whether there will soon be too many: the time to write some beside the writer.</summary>
    public bool AreMany => Volatile.Read(ref _count) > frames.DirtyPagesMax - frames.DirtyPagesMax / SlackShare;

    /// <summary>Leaves pages to <see cref="PageAhead"/>. Writer only, between two changes.</summary>
    public void Leave(List<uint> pages)
    {
        lock (cacheLock)
        {
            foreach (uint page in pages)
                table.Find(page)->Dirty = PageEntry.OnItsWay;
        }
    }

    /// <summary>Whether a page was left to be written, and the writer has not changed it since.</summary>
    public bool IsOnItsWay(uint page)
    {
        lock (cacheLock)
            return table.Find(page)->Dirty == PageEntry.OnItsWay;
    }

    /// <summary>Takes a page back that is to be changed, whether it was written meanwhile or not. Writer only, under the cache's lock.</summary>
    public void Recall(uint page)
    {
        table.Find(page)->Dirty = PageEntry.OnlyHere;
        _unwritten.Enqueue(page);
    }

    /// <summary>Takes those back that were left to be written and were not.</summary>
    public void TakeBack(List<uint> pages)
    {
        lock (cacheLock)
        {
            foreach (uint page in pages)
            {
                PageEntry* entry = table.Find(page);
                if (entry->Dirty != PageEntry.OnItsWay)
                    continue;
                entry->Dirty = PageEntry.OnlyHere;
                _notWritten.Enqueue(page);
            }
        }
    }

    /// <summary>Counts a page that has become dirty. Under the cache's lock.</summary>
    /// <param name="page">The page.</param>
    /// <param name="isChange">Whether the writer made or is about to change it, rather than a checkpoint to seal it.</param>
    public void Add(uint page, bool isChange)
    {
        _count++;
        if (isChange)
            _unwritten.Enqueue(page);
    }

    /// <summary>Counts a page less. Under the cache's lock.</summary>
    public void Remove() => _count--;

    /// <summary>Leaves the dirty pages there are to the checkpoint that begins. Writer only.</summary>
    /// <remarks>What was replaced before it began, and only an open view can reach, is not in it and waits to be spilled after it.</remarks>
    public void LeaveToCheckpoint()
    {
        if (_leftOver.Count == 0)
            (_unwritten, _leftOver) = (_leftOver, _unwritten);
        while (_unwritten.TryDequeue(out uint page))
            _leftOver.Enqueue(page);
        _toSift = _leftOver.Count;
    }

    /// <summary>Forgets which pages the last checkpoint has written, some at a time; whether there are more. Between two transactions.</summary>
    public bool SiftLeftOver(int pages)
    {
        lock (cacheLock)
        {
            for (; pages > 0 && _toSift > 0 && _leftOver.TryDequeue(out uint page); pages--, _toSift--)
            {
                if (IsDirty(page))
                    _leftOver.Enqueue(page);
            }
        }
        return _toSift > 0;
    }

    /// <summary>Lists dirty pages that were not used since they were last passed over, oldest first. Writer only, within an access.</summary>
    /// <param name="pages">Receives them.</param>
    /// <param name="pagesMax">The most to list.</param>
    /// <param name="checkpointing">Newest transaction of the checkpoint that is being written; 0 when none is.</param>
    public void TakeSpillable(List<uint> pages, int pagesMax, long checkpointing)
    {
        lock (cacheLock)
        {
            while (_notWritten.TryDequeue(out uint page))
                _unwritten.Enqueue(page);
        }
        if (checkpointing == 0)
            TakeSpillable(_leftOver, pages, pagesMax, checkpointing);
        TakeSpillable(_unwritten, pages, pagesMax, checkpointing);
    }

    /// <summary>Lists those of some pages that are dirty and in no checkpoint that is being written. Writer only, within an access.</summary>
    public void ListDirty(List<uint> pages, List<uint> dirty, long checkpointing)
    {
        foreach (uint page in pages)
        {
            if (IsDirty(page) && new NodePage((byte*)table.Find(page)->Frame).Transaction > checkpointing)
                dirty.Add(page);
        }
    }

    private void TakeSpillable(Queue<uint> from, List<uint> pages, int pagesMax, long checkpointing)
    {
        for (int looks = 4 * pagesMax; looks > 0 && pages.Count < pagesMax && from.TryDequeue(out uint page); looks--)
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
            from.Enqueue(page);
        }
    }

    private bool IsDirty(uint page)
    {
        PageEntry* entry = table.Find(page);
        return entry != null && Volatile.Read(ref entry->Dirty) == PageEntry.OnlyHere;
    }
}
