namespace RaftKv.Storage.Pages;

/// <summary>
/// Keeps a large transaction within the cache budget, by writing its new pages before a checkpoint so that they can be evicted. This is safe because
/// no durable root reaches them. Writer only, between two changes, with its reader pinned.
/// </summary>
internal sealed unsafe class PageSpiller : IDisposable
{
    private const int PagesMax = 256;

    // The size of one writeback of overflow runs. It is small, because a log flush may have to wait for it.
    private const int RunBytesWrittenBackTogether = 256 << 10;

    private readonly PageFile _file;
    private readonly PageCache _cache;
    private readonly BackgroundPageWriter? _ahead;
    private long _pagesRefused;      // the file's page count at the last attempt to grow it in the background
    private readonly PageStaging _staging;
    private readonly List<uint> _pages = [];
    private readonly List<uint> _full = [];
    private readonly List<uint> _piece = [];
    private List<(uint First, uint Last)> _onTheirWay = [];

    // The page range of the overflow runs that are only in the system's cache. The next field counts their pages.
    private (uint First, uint Last) _runs;
    private long _runPages;

    /// <summary>Creates a spiller.</summary>
    /// <param name="file">The file.</param>
    /// <param name="cache">The cache.</param>
    /// <param name="ahead">The background writer, which is used while memory suffices. Null to write synchronously.</param>
    public PageSpiller(PageFile file, PageCache cache, BackgroundPageWriter? ahead)
    {
        _file = file;
        _cache = cache;
        _ahead = ahead;
        _staging = new PageStaging(file, cache.Seals.MarkSpilled);
    }

    /// <summary>
    /// Queues a page that was filled sequentially and is unlikely to change. Writing it early frees memory for other pages, and shortens the next
    /// checkpoint.
    /// </summary>
    public void AddFull(uint page) => _full.Add(page);

    /// <summary>Writes some pages if too many are dirty, and writes full pages once enough of them are queued.</summary>
    /// <param name="checkpointing">The newest transaction in the running checkpoint, which writes its own pages. 0 if none is running.</param>
    public void MakeRoom(long checkpointing)
    {
        if (_ahead is { IsBusy: true })
        {
            if (!_cache.Dirty.AreTooMany)
                return;
            Settle();
        }
        // Full pages can wait during a checkpoint, because the device is busy and writes to the file would block.
        if (_full.Count >= PagesMax && checkpointing == 0)
            WriteFull();
        if (_ahead is null ? !_cache.Dirty.AreTooMany : _ahead.IsBusy || !_cache.Dirty.AreMany)
            return;
        _pages.Clear();
        _cache.Dirty.TakeSpillable(_pages, PagesMax, checkpointing);
        SortPages();
        // After a failed background write, write synchronously when too many pages are dirty, so that the writer gets the error.
        if (_ahead is null || (_ahead.HasFailed && _cache.Dirty.AreTooMany))
            Write();
        else if (_pages.Count > 0)
            _ahead.Begin(_pages);
    }

    /// <summary>The number of background batches started. Writer only.</summary>
    public long Begun => _ahead?.Begun ?? 0;

    /// <summary>Whether a page has a background write in flight. Writer only.</summary>
    public bool Holds(uint page) => _ahead is not null && _ahead.Holds(page);

    /// <summary>Waits until the given number of background batches have finished.</summary>
    public void WaitFor(long begun) => _ahead?.Wait(begun);

    /// <summary>Waits until no background write is in flight. Writer only.</summary>
    public void Settle() => WaitFor(Begun);

    /// <summary>Grows the file in the background before the space is needed. Writer only.</summary>
    /// <param name="pages">The target page count, or 0 if the file is large enough.</param>
    public void GrowAhead(uint pages)
    {
        long there = _file.AllocatedPages;
        if (pages == 0 || _ahead is null || _ahead.IsBusy || there == _pagesRefused)
            return;
        _pagesRefused = there;
        _pages.Clear();
        _ahead.Begin(_pages, pages);
    }

    /// <summary>Notes that a large value was written to pages of its own. Writer only.</summary>
    public void AddRun(uint first, uint pages)
    {
        uint last = first + pages - 1;
        _runs = _runPages == 0 ? (first, last) : (Math.Min(_runs.First, first), Math.Max(_runs.Last, last));
        _runPages += pages;
    }

    /// <summary>
    /// Starts background writeback of large values, a little at a time. Otherwise the checkpoint's flush would write them all at once, and block
    /// every log flush. Writer only.
    /// </summary>
    /// <param name="checkpointing">As for <see cref="MakeRoom"/>.</param>
    /// <remarks>
    /// The kernel reports a failed write only once, so this must not run concurrently with a checkpoint's flush. It does not start during a
    /// checkpoint, and a checkpoint first waits for any writeback that has started.
    /// </remarks>
    public void WriteBackRuns(long checkpointing)
    {
        if (_runPages * _file.PageSizeBytes < RunBytesWrittenBackTogether || checkpointing != 0 || _ahead is not { IsBusy: false })
            return;
        _pages.Clear();
        _ahead.Begin(_pages, writtenBack: _runs);
        _runPages = 0;
    }

    /// <summary>
    /// Takes the ranges of the full pages written since the last call. They may be only in the system's cache. The next checkpoint writes them back,
    /// so that the writer never waits for the device.
    /// </summary>
    public IReadOnlyList<(uint First, uint Last)> TakeWritten()
    {
        List<(uint First, uint Last)> written = _onTheirWay;
        _onTheirWay = [];
        return written;
    }

    private void WriteFull()
    {
        _piece.Clear();
        _piece.AddRange(_full[..PagesMax]);
        _full.RemoveRange(0, PagesMax);
        _pages.Clear();
        _cache.Dirty.ListDirty(_piece, _pages, checkpointing: 0);
        SortPages();
        try
        {
            if (_ahead is not null)
                _ahead.Begin(_pages);
            else
                Write();
        }
        catch (StorageFullException)
        {
            // The pages stay dirty. The checkpoint that must write them reports the full disk.
            _staging.Drop();
            return;
        }
        if (_pages.Count > 0)
            _onTheirWay.Add((_pages[0], _pages[^1]));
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
            NodePage copy = _staging.Stage(page);
            Buffer.MemoryCopy(_cache.FrameOf(page), copy.At, _cache.PageSizeBytes, _cache.PageSizeBytes);
            _cache.Seals.Seal(copy);
        }
        _staging.Write();
    }

    public void Dispose()
    {
        _ahead?.Dispose();
        _staging.Dispose();
    }
}
