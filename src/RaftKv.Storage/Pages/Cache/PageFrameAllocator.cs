namespace RaftKv.Storage.Pages;

/// <summary>
/// Supplies frames from the <see cref="PageFramePool"/>. When the budget is used up, it evicts clean pages that were not used recently (second
/// chance). Callers hold the cache's lock, except for <see cref="Take"/>, which acquires it.
/// </summary>
/// <remarks>
/// Running accesses may still read an unlinked frame, so some frames are evicted in advance. Dirty frames are never evicted. The budget, which
/// includes the page table, is never exceeded. When no frame is free, an access (see PageReader) waits for older accesses to end, and the oldest
/// accesses can use reserved frames.
/// </remarks>
internal sealed unsafe class PageFrameAllocator : IDisposable
{
    private const int EvictionBatchSize = 64;
    private const int SpareFramesPerReaderSlot = 8;
    private const int SpareFramesMaxDivisor = 32;
    private const int SpinsBeforeSleep = 256;
    private const int WaiterSleepMillisecondsMax = 100;
    private const int ScanFramesDivisor = 32;
    private const int FramesPerScanMax = 256;

    private const string CacheInUseMessage = "is in use by running operations";

    private static readonly TimeSpan FreeFrameWaitMax = TimeSpan.FromSeconds(30);

    private readonly Lock _lock;
    private readonly string _fileName;
    private readonly ReaderRegistry _readers;
    private readonly PageTable _table;
    private readonly PageFramePool _framePool;
    private readonly int _spareFramesMin;
    private readonly int _framesPerEviction;
    private readonly List<FrameWaiter> _waiters = [];
    private uint _evictionClockHand;
    private int _evictionsToSkip;
    private bool _disposed;

    public PageFrameAllocator(Lock cacheLock, PageFile file, ReaderRegistry readers, PageTable table, long budgetBytes)
    {
        _lock = cacheLock;
        _fileName = file.Name;
        _readers = readers;
        _table = table;
        _framePool = new PageFramePool(readers, table, file.PageSizeBytes, budgetBytes);
        _spareFramesMin = (int)Math.Min(2 * EvictionBatchSize, _framePool.FrameBudget / 8);
        // In a small cache, a whole batch would be most of the clean pages.
        _framesPerEviction = Math.Min(EvictionBatchSize, _spareFramesMin / 2);
    }

    /// <summary>The limit on dirty pages, three quarters of the page budget. More would leave too little room for reads.</summary>
    public long DirtyPagesMax => _framePool.PagesMax - _framePool.PagesMax / 4 - _spareFramesMin;

    /// <summary>The size of a <see cref="ScanPageBuffer"/>.</summary>
    public int FramesPerScan => (int)Math.Min(_framePool.FrameBudget / ScanFramesDivisor, FramesPerScanMax);

    /// <summary>Whether the cache has never been full, so that a scan can add a page without evicting another. It needs no lock.</summary>
    public bool HasRoomForScans => _framePool.NeverUsedFrameCount > _spareFramesMin + FramesPerScan;

    /// <summary>Bytes of native memory in use.</summary>
    public long NativeMemoryBytes => _framePool.NativeMemoryBytes;

    /// <inheritdoc cref="PageFramePool.IsOldestAccessReserveInUse"/>
    public bool IsOldestAccessReserveInUse => _framePool.IsOldestAccessReserveInUse;

    /// <summary>Takes an uninitialized frame. If none is available, waits for older accesses to end.</summary>
    /// <remarks>
    /// The oldest access never waits and may use the reserve, so it can always make progress. The other accesses wait with a timeout, because the
    /// oldest access's thread may be stuck in a read or in its caller's code.
    /// </remarks>
    public long Take(ReaderSlot readerSlot)
    {
        FrameWaiter waiter;
        using (Uninterruptible.Enter(_lock))
        {
            if (TryTake(readerSlot, out long frameAddress))
                return frameAddress;
            waiter = new FrameWaiter(readerSlot);
            _waiters.Add(waiter);
        }
        try
        {
            return WaitForFrame(waiter);
        }
        finally
        {
            RemoveWaiter(waiter);
        }
    }

    // The end of an access signals nobody, so the first waiter polls for all. If each did, they would take the processors from the older accesses.
    private long WaitForFrame(FrameWaiter waiter)
    {
        // Measure the time instead of counting sleeps, because the shortest sleep on Windows takes 15.6 ms.
        long startedAt = TimeProvider.System.GetTimestamp();
        for (SpinWait spinner = default; ;)
        {
            FrameWaiter? readyWaiter;
            bool isPoller;
            using (Uninterruptible.Enter(_lock))
            {
                if (TryTake(waiter.ReaderSlot, out long frameAddress))
                    return frameAddress;
                readyWaiter = FindReadyWaiter();
                isPoller = _waiters[0] == waiter;
            }
            readyWaiter?.Wake();
            if (TimeProvider.System.GetElapsedTime(startedAt) >= FreeFrameWaitMax)
                throw CreateCacheFullError("was held by operations that take more than half a minute");
            if (isPoller && spinner.Count < SpinsBeforeSleep)
                Uninterruptible.Run(SpinsBeforeSleep, threshold => spinner.SpinOnce(threshold));
            else
                waiter.WaitUntilWoken(isPoller ? 1 : WaiterSleepMillisecondsMax);
        }
    }

    // Passes on the wake-up and the polling. Waiters are woken outside the lock, because they need it first.
    private void RemoveWaiter(FrameWaiter waiter)
    {
        FrameWaiter? nextPoller;
        FrameWaiter? readyWaiter;
        using (Uninterruptible.Enter(_lock))
        {
            nextPoller = _waiters[0] == waiter && _waiters.Count > 1 ? _waiters[1] : null;
            _waiters.Remove(waiter);
            readyWaiter = FindReadyWaiter();
        }
        readyWaiter?.Wake();
        if (nextPoller != readyWaiter)
            nextPoller?.Wake();
    }

    private FrameWaiter? FindReadyWaiter() => _waiters.Find(waiter => !waiter.IsWoken && MayTake(waiter.ReaderSlot));

    private bool MayTake(ReaderSlot readerSlot) =>
        _framePool.AvailableFrameCount > 0 || _framePool.MayShareReserve(readerSlot) || _readers.IsOldestAccess(readerSlot);

    /// <summary>Takes a frame if that is possible without waiting.</summary>
    public bool TryTake(ReaderSlot readerSlot, out long frameAddress)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        EvictInAdvance();
        if (_framePool.AvailableFrameCount > 1)
            _ = _framePool.TryGrowPageTable();
        frameAddress = 0;
        if (!MayTake(readerSlot))
            return false;
        // A new access of the same epoch could otherwise count as older, and make this one wait while it holds a part of the reserve.
        if (_framePool.AvailableFrameCount <= 0 && readerSlot.AccessEpoch == _readers.ReclamationEpoch)
            _readers.AdvanceEpoch();
        return _framePool.TryTake(out frameAddress) ? true : throw CreateCacheFullError(CacheInUseMessage);
    }

    /// <summary>Frees a frame that no reader can access.</summary>
    public void Free(long frameAddress) => _framePool.Free(frameAddress);

    /// <summary>Queues a frame that was just unlinked, to be freed after the current accesses end.</summary>
    public void FreeAfterReadersFinish(long frameAddress) => _framePool.Retire(frameAddress);

    /// <summary>Removes a cached page from the page table, and frees its frame.</summary>
    /// <param name="page">The page.</param>
    /// <param name="isReachable">Whether a running access may be reading the page.</param>
    public void Unlink(uint page, bool isReachable)
    {
        PageTableEntry* entry = _table.Find(page);
        long frameAddress = entry->FrameAddress;
        Volatile.Write(ref entry->FrameAddress, 0);
        (long Leaf, long Branch) tableNodes = _table.RemoveEmptyNodes(page);
        // The frame waits as long as its nodes do. Otherwise a slow access would let retired nodes take over the cache.
        if (isReachable || tableNodes.Leaf != 0)
            _framePool.Retire(frameAddress, tableNodes);
        else
            _framePool.Free(frameAddress);
    }

    /// <summary>
    /// Returns the page table entry for a page that is about to get a frame. If there is no memory for the entry, frees the frame and throws.
    /// </summary>
    public PageTableEntry* GetOrAddPageTableEntry(uint page, long frameAddress)
    {
        if (_framePool.TryGrowPageTable())
            return _table.GetOrAdd(page);
        _framePool.Free(frameAddress);
        throw CreateCacheFullError(CacheInUseMessage);
    }

    private StorageBusyException CreateCacheFullError(string reason)
        => new(
            $"{_fileName}: the whole page cache of {_framePool.NativeMemoryBytes} bytes {reason}; request less data at once, or raise CacheBytes.");

    // Evicts frames in advance, because an evicted frame is reusable only after the current accesses end.
    private void EvictInAdvance()
    {
        // With more readers than processors, an access lasts until its thread runs again. The spare frames serve the other readers until then.
        long spareFrames = Math.Max(
            _spareFramesMin, Math.Min((long)_readers.SlotCount * SpareFramesPerReaderSlot, _framePool.FrameBudget / SpareFramesMaxDivisor));
        if (_framePool.AvailableFrameCount >= spareFrames)
        {
            // Prefer retired frames to new memory, so that a small store stays small.
            if (!_framePool.HasFreedFrame)
                _framePool.FreeRetired();
            return;
        }
        // If nothing is evictable, back off. Otherwise the clock hand would make a full turn for every frame.
        if (_framePool.FreeOrRetiredFrameCount < 2 * spareFrames && --_evictionsToSkip < 0)
        {
            _evictionsToSkip = EvictBatch() > 0 ? 0 : EvictionBatchSize;
            _readers.AdvanceEpoch();     // so that new accesses do not delay the reuse of these frames
        }
        _framePool.FreeRetired();
    }

    private int EvictBatch()
    {
        uint leafCount = _table.LeafIndexEnd;
        int evictedCount = 0;
        for (ulong scannedLeafCount = 0; scannedLeafCount < 2UL * leafCount && evictedCount < _framesPerEviction;)
        {
            if (_evictionClockHand >= leafCount)
                _evictionClockHand = 0;
            PageTableEntry* entries = _table.GetLeaf(_evictionClockHand);
            uint leavesToAdvance = 1;
            if (entries == null)
                leavesToAdvance = _table.MissingLeavesToSkip(_evictionClockHand);
            else
                evictedCount += EvictFromPageTableLeaf(entries, _evictionClockHand * PageTable.EntriesPerLeaf);
            _evictionClockHand += leavesToAdvance;
            scannedLeafCount += leavesToAdvance;
        }
        return evictedCount;
    }

    // Evicts pages from one leaf of the page table, and returns how many.
    private int EvictFromPageTableLeaf(PageTableEntry* entries, uint firstPage)
    {
        int evictedCount = 0;
        for (uint i = 0; i < PageTable.EntriesPerLeaf; i++)
        {
            PageTableEntry* entry = entries + i;
            if (entry->FrameAddress == 0 || entry->DirtyState != 0)
                continue;
            if (entry->ReferencedBit == 0)
            {
                Unlink(firstPage + i, isReachable: true);
                evictedCount++;
            }
            entry->ReferencedBit = 0;
        }
        return evictedCount;
    }

    public void Dispose()
    {
        _disposed = true;
        _framePool.Dispose();
    }
}
