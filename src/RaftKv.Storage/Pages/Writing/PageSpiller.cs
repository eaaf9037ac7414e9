namespace RaftKv.Storage.Pages;

/// <summary>
/// Keeps a large transaction within the cache budget, by writing its new pages before a checkpoint so that they can be evicted. This is safe because
/// no durable root reaches them. Writer only, between two changes, with its reader pinned.
/// </summary>
internal sealed unsafe class PageSpiller : IDisposable
{
    private const int PagesMax = 256;

    // The size of one writeback of overflow runs. It is small, because a log flush may have to wait for it.
    private const int OverflowWriteBackBytes = 256 << 10;

    private readonly PageFile _file;
    private readonly TreePageCache _cache;
    private readonly BackgroundPageWriter? _backgroundWriter;
    private long _pagesAtLastGrow;      // the file's page count at the last attempt to grow it in the background
    private readonly PageWriteCoalescer _writeCoalescer;
    private readonly List<uint> _pages = [];
    private readonly List<uint> _fullPages = [];
    private readonly List<uint> _batch = [];
    private List<(uint First, uint Last)> _writtenRanges = [];

    // The page range of the overflow runs that are only in the system's cache. The next field counts their pages.
    private (uint First, uint Last) _overflowRange;
    private long _overflowPageCount;

    /// <summary>Creates a spiller.</summary>
    /// <param name="file">The file.</param>
    /// <param name="cache">The cache.</param>
    /// <param name="background">The background writer, which is used while memory suffices. Null to write synchronously.</param>
    public PageSpiller(PageFile file, TreePageCache cache, BackgroundPageWriter? background)
    {
        _file = file;
        _cache = cache;
        _backgroundWriter = background;
        _writeCoalescer = new PageWriteCoalescer(file, cache.Checksums.MarkSpilled);
    }

    /// <summary>
    /// Queues a page that was filled sequentially and is unlikely to change. Writing it early frees memory for other pages, and shortens the next
    /// checkpoint.
    /// </summary>
    public void AddFullPage(uint page) => _fullPages.Add(page);

    /// <summary>Writes some pages if too many are dirty, and writes full pages once enough of them are queued.</summary>
    /// <param name="checkpointTransactionId">
    /// The newest transaction in the running checkpoint, which writes its own pages. 0 if none is running.
    /// </param>
    public void SpillIfNeeded(long checkpointTransactionId)
    {
        if (_backgroundWriter is { IsBusy: true })
        {
            if (!_cache.DirtyPages.IsOverLimit)
                return;
            WaitForWrites();
        }
        // Full pages can wait during a checkpoint, because the device is busy and writes to the file would block.
        if (_fullPages.Count >= PagesMax && checkpointTransactionId == 0)
            WriteFullPages();
        if (_backgroundWriter is null ? !_cache.DirtyPages.IsOverLimit : _backgroundWriter.IsBusy || !_cache.DirtyPages.IsNearLimit)
            return;
        _pages.Clear();
        _cache.DirtyPages.TakeSpillable(_pages, PagesMax, checkpointTransactionId);
        SortPages();
        // After a failed background write, write synchronously when too many pages are dirty, so that the writer gets the error.
        if (_backgroundWriter is null || (_backgroundWriter.HasFailed && _cache.DirtyPages.IsOverLimit))
            Write();
        else if (_pages.Count > 0)
            _backgroundWriter.BeginBatch(_pages);
    }

    /// <summary>The number of background batches started. Writer only.</summary>
    public long BatchesStarted => _backgroundWriter?.BatchesStarted ?? 0;

    /// <summary>Whether a page has a background write in flight. Writer only.</summary>
    public bool IsWriting(uint page) => _backgroundWriter is not null && _backgroundWriter.IsWriting(page);

    /// <summary>Waits until the given number of background batches have finished.</summary>
    public void WaitForBatch(long batchNumber) => _backgroundWriter?.WaitForBatch(batchNumber);

    /// <summary>Waits until no background write is in flight. Writer only.</summary>
    public void WaitForWrites() => WaitForBatch(BatchesStarted);

    /// <summary>Grows the file in the background before the space is needed. Writer only.</summary>
    /// <param name="targetPageCount">The target page count, or 0 if the file is large enough.</param>
    public void GrowInBackground(uint targetPageCount)
    {
        long allocatedPages = _file.AllocatedPages;
        if (targetPageCount == 0 || _backgroundWriter is null || _backgroundWriter.IsBusy || allocatedPages == _pagesAtLastGrow)
            return;
        _pagesAtLastGrow = allocatedPages;
        _pages.Clear();
        _backgroundWriter.BeginBatch(_pages, targetPageCount);
    }

    /// <summary>Notes that a large value was written to pages of its own. Writer only.</summary>
    public void AddOverflowPages(uint firstPage, uint pageCount)
    {
        uint lastPage = firstPage + pageCount - 1;
        _overflowRange = _overflowPageCount == 0
            ? (firstPage, lastPage)
            : (Math.Min(_overflowRange.First, firstPage), Math.Max(_overflowRange.Last, lastPage));
        _overflowPageCount += pageCount;
    }

    /// <summary>
    /// Starts background writeback of large values, a little at a time. Otherwise the checkpoint's flush would write them all at once, and block
    /// every log flush. Writer only.
    /// </summary>
    /// <param name="checkpointTransactionId">As for <see cref="SpillIfNeeded"/>.</param>
    /// <remarks>
    /// The kernel reports a failed write only once, so this must not run concurrently with a checkpoint's flush. It does not start during a
    /// checkpoint, and a checkpoint first waits for any writeback that has started.
    /// </remarks>
    public void WriteBackOverflowPages(long checkpointTransactionId)
    {
        if (_overflowPageCount * _file.PageSizeBytes < OverflowWriteBackBytes || checkpointTransactionId != 0
            || _backgroundWriter is not { IsBusy: false })
            return;
        _pages.Clear();
        _backgroundWriter.BeginBatch(_pages, writeBackRange: _overflowRange);
        _overflowPageCount = 0;
    }

    /// <summary>
    /// Takes the ranges of the full pages written since the last call. They may be only in the system's cache. The next checkpoint writes them back,
    /// so that the writer never waits for the device.
    /// </summary>
    public IReadOnlyList<(uint First, uint Last)> TakeWrittenRanges()
    {
        List<(uint First, uint Last)> writtenRanges = _writtenRanges;
        _writtenRanges = [];
        return writtenRanges;
    }

    private void WriteFullPages()
    {
        _batch.Clear();
        _batch.AddRange(_fullPages[..PagesMax]);
        _fullPages.RemoveRange(0, PagesMax);
        _pages.Clear();
        _cache.DirtyPages.ListDirty(_batch, _pages, checkpointTransactionId: 0);
        SortPages();
        try
        {
            if (_backgroundWriter is not null)
                _backgroundWriter.BeginBatch(_pages);
            else
                Write();
        }
        catch (StorageFullException)
        {
            // The pages stay dirty. The checkpoint that must write them reports the full disk.
            _writeCoalescer.Discard();
            return;
        }
        if (_pages.Count > 0)
            _writtenRanges.Add((_pages[0], _pages[^1]));
    }

    // Sorts the pages and removes duplicates. A page that was freed and reallocated is listed twice.
    private void SortPages()
    {
        _pages.Sort();
        int count = 0;
        for (int i = 0; i < _pages.Count; i++)
        {
            if (count == 0 || _pages[count - 1] != _pages[i])
                _pages[count++] = _pages[i];
        }
        _pages.RemoveRange(count, _pages.Count - count);
    }

    private void Write()
    {
        foreach (uint page in _pages)
        {
            NodePage copy = _writeCoalescer.Stage(page);
            Buffer.MemoryCopy(_cache.FrameOf(page), copy.Start, _cache.PageSizeBytes, _cache.PageSizeBytes);
            _cache.Checksums.FillChildChecksums(copy);
        }
        _writeCoalescer.Write();
    }

    public void Dispose()
    {
        _backgroundWriter?.Dispose();
        _writeCoalescer.Dispose();
    }
}
