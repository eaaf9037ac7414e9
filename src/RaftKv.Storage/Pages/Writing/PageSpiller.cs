namespace RaftKv.Storage.Pages;

/// <summary>
/// Keeps a large transaction within the cache's budget: pages that it made are written to their places before any checkpoint, where no
/// durable root reaches them, and may be evicted. Writer only, between two changes, within an access.
/// </summary>
internal sealed unsafe class PageSpiller : IDisposable
{
    private const int PagesMax = 256;

    // A flush of the log may have to wait for one such piece.
    private const int RunBytesWrittenBackTogether = 256 << 10;

    private readonly PageFile _file;
    private readonly PageCache _cache;
    private readonly PageAhead? _ahead;
    private long _pagesRefused;      // of the file, when it was to become longer ahead of need and could not
    private readonly PageStaging _staging;
    private readonly List<uint> _pages = [];
    private readonly List<uint> _full = [];
    private readonly List<uint> _piece = [];
    private List<(uint First, uint Last)> _onTheirWay = [];

    // Of the large values that only the system's cache has: where they lie, and how many pages they take.
    private (uint First, uint Last) _runs;
    private long _runPages;

    /// <summary>Makes a spiller.</summary>
    /// <param name="file">The file.</param>
    /// <param name="cache">The cache.</param>
    /// <param name="ahead">Writes the pages beside the writer, as long as memory suffices; null to write them here.</param>
    public PageSpiller(PageFile file, PageCache cache, PageAhead? ahead)
    {
        _file = file;
        _cache = cache;
        _ahead = ahead;
        _staging = new PageStaging(file, cache.Seals.MarkSpilled);
    }

    /// <summary>
    /// Notes a page that was filled in order and is left behind: nothing is likely to change it again, so it is written soon, once, and takes
    /// neither memory from pages that change nor time from the next checkpoint.
    /// </summary>
    public void AddFull(uint page) => _full.Add(page);

    /// <summary>Writes some pages when too many have their only copy in memory, and full ones when there is a good piece of them.</summary>
    /// <param name="checkpointing">Newest transaction of the checkpoint that is being written, whose pages it writes itself.</param>
    public void MakeRoom(long checkpointing)
    {
        if (_ahead is { IsBusy: true })
        {
            if (!_cache.Dirty.AreTooMany)
                return;
            Settle();
        }
        // While a checkpoint is written the device is busy with that, and whoever writes to the file waits for it.
        if (_full.Count >= PagesMax && checkpointing == 0)
            WriteFull();
        if (_ahead is null ? !_cache.Dirty.AreTooMany : _ahead.IsBusy || !_cache.Dirty.AreMany)
            return;
        _pages.Clear();
        _cache.Dirty.TakeSpillable(_pages, PagesMax, checkpointing);
        SortPages();
        // What could not be written beside the writer is written here when it has to be, so that the writer hears why not.
        if (_ahead is null || (_ahead.HasFailed && _cache.Dirty.AreTooMany))
            Write();
        else if (_pages.Count > 0)
            _ahead.Begin(_pages);
    }

    /// <summary>How many pieces were begun to be written beside the writer. Writer only.</summary>
    public long Begun => _ahead?.Begun ?? 0;

    /// <summary>Whether a page is being written beside the writer. Writer only.</summary>
    public bool Holds(uint page) => _ahead is not null && _ahead.Holds(page);

    /// <summary>Waits until some of these pieces are over.</summary>
    public void WaitFor(long begun) => _ahead?.Wait(begun);

    /// <summary>Waits until nothing is written beside the writer. Writer only.</summary>
    public void Settle() => WaitFor(Begun);

    /// <summary>Has the file become longer beside the writer, before it has to be. Writer only.</summary>
    /// <param name="pages">How many pages it is to have room for; 0 when it has enough.</param>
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
    /// Sends large values on their way to the device, beside the writer and a little at a time. Left to the checkpoint's flush they would all go at
    /// once, and every flush of the log would wait behind them. Writer only.
    /// </summary>
    /// <param name="checkpointing">As for <see cref="MakeRoom"/>.</param>
    /// <remarks>
    /// The system reports a failed write once, to whoever asks first, so this must not run beside a checkpoint's flush. It does not begin while one
    /// is written, and a checkpoint first waits for what was begun.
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
    /// The places of full pages that were written since the last call. Only the system has them: the next checkpoint sees to it that they reach the
    /// device, as the writer waits for none.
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
            // They are dirty as before: a checkpoint needs the room, and says so.
            _staging.Drop();
            return;
        }
        if (_pages.Count > 0)
            _onTheirWay.Add((_pages[0], _pages[^1]));
    }

    // A number that was given back and taken again is listed twice.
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
