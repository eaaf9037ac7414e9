using System.Runtime.ExceptionServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Writes pages on a background thread, one batch at a time. The store's writer therefore does not wait for the device, which can be busy for 100 ms.
/// The writer starts each batch, and any thread can wait for it.
/// </summary>
/// <remarks>
/// A page with a write in flight is not reused (<see cref="Holds"/>). The writer may still change the page, in which case the write is ignored and
/// the page stays dirty. A page also stays dirty if its write fails. The error is reported when a foreground write retries it.
/// </remarks>
internal sealed unsafe class BackgroundPageWriter : IDisposable
{
    private readonly object _turn = new();
    private readonly PageFile _file;
    private readonly PageCache _cache;
    private readonly PageStaging _staging;
    private readonly List<uint> _pages = [];     // changed only by the writer, while no batch is in flight
    private Thread? _thread;
    private uint _pagesWanted;
    private (uint First, uint Last)? _writtenBack;
    private long _done;
    private bool _hasFailed;
    private ExceptionDispatchInfo? _defect;     // an unexpected error, rethrown to the writer because this thread has no caller
    private bool _isClosed;

    public BackgroundPageWriter(PageFile file, PageCache cache)
    {
        _file = file;
        _cache = cache;
        _staging = new PageStaging(file, cache.Seals.MarkAhead);
    }

    /// <summary>The number of batches started. Writer only.</summary>
    public long Begun { get; private set; }

    /// <summary>Whether a batch is in flight.</summary>
    public bool IsBusy => Volatile.Read(ref _done) < Begun;

    /// <summary>Whether a page is in the batch in flight. Writer only.</summary>
    public bool Holds(uint page) => IsBusy && _pages.BinarySearch(page) >= 0;

    /// <summary>Starts a batch. No other batch may be in flight. Writer only, between two changes.</summary>
    /// <param name="pages">Dirty pages, in order.</param>
    /// <param name="pagesWanted">The page count to grow the file to first, or 0 to keep its size.</param>
    /// <param name="writtenBack">A range of pages to start writeback for. It must be null while a checkpoint is running.</param>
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

    /// <summary>Whether the last batch failed.</summary>
    public bool HasFailed => Volatile.Read(ref _hasFailed);

    /// <summary>Waits until a batch and all earlier batches have finished.</summary>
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
            // Skip the seal if the writer changed the page, because the copy may then be torn.
            if (_cache.Dirty.IsBeingWritten(page))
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
