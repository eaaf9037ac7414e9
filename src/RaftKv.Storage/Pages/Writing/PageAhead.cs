using System.Runtime.ExceptionServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Writes pages on a thread of its own, one piece at a time, so that the writer does not wait for the device, which may be busy for a tenth of a
/// second. Pieces are begun by the writer; whoever needs one to be over waits for it.
/// </summary>
/// <remarks>
/// Pages that are on their way are not used again for something else (<see cref="Holds"/>). The writer may change them meanwhile: then what was
/// written has no meaning, and the page is dirty as before. So is every page that could not be written: whoever needs it to be tries again, and is
/// told why not.
/// </remarks>
internal sealed unsafe class PageAhead : IDisposable
{
    private readonly object _turn = new();
    private readonly PageFile _file;
    private readonly PageCache _cache;
    private readonly PageStaging _staging;
    private readonly List<uint> _pages = [];     // changed by the writer alone, while none is on its way
    private Thread? _thread;
    private uint _pagesWanted;
    private (uint First, uint Last)? _writtenBack;
    private long _done;
    private bool _hasFailed;
    private ExceptionDispatchInfo? _defect;     // not the disk's: the writer is told, as this thread has nobody to tell
    private bool _isClosed;

    public PageAhead(PageFile file, PageCache cache)
    {
        _file = file;
        _cache = cache;
        _staging = new PageStaging(file, cache.Seals.MarkAhead);
    }

    /// <summary>How many pieces were begun. Writer only.</summary>
    public long Begun { get; private set; }

    /// <summary>Whether a piece is on its way.</summary>
    public bool IsBusy => Volatile.Read(ref _done) < Begun;

    /// <summary>Whether a page is on its way. Writer only.</summary>
    public bool Holds(uint page) => IsBusy && _pages.BinarySearch(page) >= 0;

    /// <summary>Begins to write pages, while no others are on their way. Writer only, between two changes.</summary>
    /// <param name="pages">Dirty pages, in order.</param>
    /// <param name="pagesWanted">How many pages the file is to have room for before; 0 for as many as it has.</param>
    /// <param name="writtenBack">Places whose bytes are to begin their way to the device; never while a checkpoint is written.</param>
    public void Begin(List<uint> pages, uint pagesWanted = 0, (uint First, uint Last)? writtenBack = null)
    {
        Invariant.Check(!IsBusy);
        _defect?.Throw();
        _cache.Dirty.Leave(pages);
        lock (_turn)
        {
            _pages.Clear();
            _pages.AddRange(pages);
            (_pagesWanted, _writtenBack) = (pagesWanted, writtenBack);
            Begun++;
            Monitor.PulseAll(_turn);
        }
        if (_thread is not null)
            return;
        _thread = new Thread(Run) { IsBackground = true, Name = "RaftKv pages" };
        _thread.Start();
    }

    /// <summary>Whether the last piece could not be written.</summary>
    public bool HasFailed => Volatile.Read(ref _hasFailed);

    /// <summary>Waits until a piece is over, and those before it.</summary>
    public void Wait(long piece)
    {
        lock (_turn)
        {
            while (_done < piece)
                Monitor.Wait(_turn);
        }
    }

    private void Run()
    {
        while (true)
        {
            lock (_turn)
            {
                while (_done == Begun && !_isClosed)
                    Monitor.Wait(_turn);
                if (_done == Begun)
                    return;
            }
            bool isWritten = TryWrite();
            lock (_turn)
            {
                _hasFailed = !isWritten;
                Volatile.Write(ref _done, _done + 1);
                Monitor.PulseAll(_turn);
            }
        }
    }

    private bool TryWrite()
    {
        try
        {
            if (_pagesWanted > 0)
                _file.Grow(_pagesWanted);
            if (_writtenBack is var (first, last))
                _file.BeginWriteBack(first, last);
            Write();
            return true;
        }
        catch (Exception exception)
        {
            _staging.Drop();
            if (exception is not StorageException)
                _defect = ExceptionDispatchInfo.Capture(exception);
            return false;
        }
        finally
        {
            _cache.Dirty.TakeBack(_pages);
        }
    }

    private void Write()
    {
        foreach (uint page in _pages)
        {
            NodePage copy = _staging.Stage(page);
            Buffer.MemoryCopy(_cache.FrameOf(page), copy.At, _cache.PageSizeBytes, _cache.PageSizeBytes);
            // Else the writer was changing it, and the copy may be half of each.
            if (_cache.Dirty.IsOnItsWay(page))
                _cache.Seals.Seal(copy);
        }
        _staging.Write();
    }

    public void Dispose()
    {
        lock (_turn)
        {
            _isClosed = true;
            Monitor.PulseAll(_turn);
        }
        _thread?.Join();
        _staging.Dispose();
    }
}
