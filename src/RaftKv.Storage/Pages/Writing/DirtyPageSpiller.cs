namespace RaftKv.Storage.Pages;

/// <summary>
/// Keeps a large transaction within the cache budget, by writing its new pages before a checkpoint so that they can be evicted. This is safe because
/// no durable root reaches them. Writer only, between two changes, with its reader pinned.
/// </summary>
internal sealed unsafe class DirtyPageSpiller : IDisposable
{
    // The size of one writeback of overflow runs. It is small, because a log flush may have to wait for it.
    private const int OverflowWriteBackBytes = 256 << 10;

    private readonly PageFile _file;
    private readonly TreePageCache _cache;
    private readonly BackgroundPageWriter? _backgroundWriter;
    private long _filePagesAtLastGrowth;      // the file's page count at the last attempt to grow it in the background
    private readonly PageWriteCoalescer _writeCoalescer;
    private readonly List<uint> _pagesToSpill = [];
    private readonly List<uint> _filledPages = [];
    private readonly List<uint> _filledPagesBatch = [];
    private List<(uint First, uint Last)> _writtenRanges = [];

    // The page range of the overflow runs that are only in the system's cache. The next field counts their pages.
    private (uint First, uint Last) _unflushedOverflowRange;
    private long _unflushedOverflowPageCount;

    /// <summary>Creates a spiller.</summary>
    /// <param name="file">The file.</param>
    /// <param name="cache">The cache.</param>
    /// <param name="backgroundWriter">The background writer, which is used while memory suffices. Null to write synchronously.</param>
    public DirtyPageSpiller(PageFile file, TreePageCache cache, BackgroundPageWriter? backgroundWriter)
    {
        _file = file;
        _cache = cache;
        _backgroundWriter = backgroundWriter;
        _writeCoalescer = new PageWriteCoalescer(file, cache.PendingChecksums.MarkSpilled);
    }

    /// <summary>
    /// Queues a page that was filled sequentially and is unlikely to change. Writing it early frees memory for other pages, and shortens the next
    /// checkpoint.
    /// </summary>
    public void QueueFilledPage(uint page) => _filledPages.Add(page);

    /// <summary>Writes some pages if too many are dirty, and writes full pages once enough of them are queued.</summary>
    /// <param name="checkpointTransactionId">
    /// The newest transaction in the running checkpoint, which writes its own pages. 0 if none is running.
    /// </param>
    public void SpillIfNeeded(long checkpointTransactionId)
    {
        if (_backgroundWriter is { IsBatchInFlight: true })
        {
            if (!_cache.DirtyPages.IsOverLimit)
                return;
            WaitForWrites();
        }
        // Full pages can wait during a checkpoint, because the device is busy and writes to the file would block.
        if (_filledPages.Count >= _cache.DirtyPages.PagesPerSpill && checkpointTransactionId == 0)
            WriteFilledPages();
        if (_backgroundWriter is null ? !_cache.DirtyPages.IsOverLimit : _backgroundWriter.IsBatchInFlight || !_cache.DirtyPages.IsNearLimit)
            return;
        _pagesToSpill.Clear();
        _cache.DirtyPages.TakePagesToSpill(_pagesToSpill, checkpointTransactionId);
        SortAndDeduplicatePages();
        // After a failed background write, write synchronously when too many pages are dirty, so that the writer gets the error.
        if (_backgroundWriter is null || (_backgroundWriter.HasLastBatchFailed && _cache.DirtyPages.IsOverLimit))
            WritePagesSynchronously();
        else if (_pagesToSpill.Count > 0)
            _backgroundWriter.BeginBatch(_pagesToSpill);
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
    public void GrowFileInBackground(uint targetPageCount)
    {
        long fileLengthInPages = _file.LengthInPages;
        if (targetPageCount == 0 || _backgroundWriter is null || _backgroundWriter.IsBatchInFlight || fileLengthInPages == _filePagesAtLastGrowth)
            return;
        _filePagesAtLastGrowth = fileLengthInPages;
        _pagesToSpill.Clear();
        _backgroundWriter.BeginBatch(_pagesToSpill, targetPageCount);
    }

    /// <summary>Notes that a large value was written to pages of its own. Writer only.</summary>
    public void RecordOverflowPagesWritten(uint firstPage, uint pageCount)
    {
        uint lastPage = firstPage + pageCount - 1;
        _unflushedOverflowRange = _unflushedOverflowPageCount == 0
            ? (firstPage, lastPage)
            : (Math.Min(_unflushedOverflowRange.First, firstPage), Math.Max(_unflushedOverflowRange.Last, lastPage));
        _unflushedOverflowPageCount += pageCount;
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
        if (_unflushedOverflowPageCount * _file.PageSizeBytes < OverflowWriteBackBytes || checkpointTransactionId != 0
            || _backgroundWriter is not { IsBatchInFlight: false })
            return;
        _pagesToSpill.Clear();
        _backgroundWriter.BeginBatch(_pagesToSpill, writeBackRange: _unflushedOverflowRange);
        _unflushedOverflowPageCount = 0;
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

    private void WriteFilledPages()
    {
        int pageCount = Math.Min(_filledPages.Count, _cache.DirtyPages.PagesPerSpill);
        _filledPagesBatch.Clear();
        _filledPagesBatch.AddRange(_filledPages[..pageCount]);
        _filledPages.RemoveRange(0, pageCount);
        _pagesToSpill.Clear();
        _cache.DirtyPages.CollectDirtyPages(_filledPagesBatch, _pagesToSpill, checkpointTransactionId: 0);
        SortAndDeduplicatePages();
        try
        {
            if (_backgroundWriter is not null)
                _backgroundWriter.BeginBatch(_pagesToSpill);
            else
                WritePagesSynchronously();
        }
        catch (StorageFullException)
        {
            // The pages stay dirty. The checkpoint that must write them reports the full disk.
            _writeCoalescer.DiscardStagedPages();
            return;
        }
        if (_pagesToSpill.Count > 0)
            _writtenRanges.Add((_pagesToSpill[0], _pagesToSpill[^1]));
    }

    // Sorts the pages and removes duplicates. A page that was freed and reallocated is listed twice.
    private void SortAndDeduplicatePages()
    {
        _pagesToSpill.Sort();
        int distinctCount = 0;
        for (int i = 0; i < _pagesToSpill.Count; i++)
        {
            if (distinctCount == 0 || _pagesToSpill[distinctCount - 1] != _pagesToSpill[i])
                _pagesToSpill[distinctCount++] = _pagesToSpill[i];
        }
        _pagesToSpill.RemoveRange(distinctCount, _pagesToSpill.Count - distinctCount);
    }

    private void WritePagesSynchronously()
    {
        foreach (uint page in _pagesToSpill)
        {
            NodePage copy = _writeCoalescer.Stage(page);
            Buffer.MemoryCopy(_cache.FrameOf(page), copy.StartAddress, _cache.PageSizeBytes, _cache.PageSizeBytes);
            _cache.PendingChecksums.FillChildChecksums(copy);
        }
        _writeCoalescer.WriteStagedPages();
    }

    public void Dispose()
    {
        _backgroundWriter?.Dispose();
        _writeCoalescer.Dispose();
    }
}
