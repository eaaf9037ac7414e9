using System.Runtime.ExceptionServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Writes pages on a background thread, one batch at a time. The store's writer therefore does not wait for the device, which can be busy for 100 ms.
/// The writer starts each batch, and any thread can wait for it.
/// </summary>
/// <remarks>
/// A page with a write in flight is not reused (<see cref="IsWriting"/>). The writer may still change the page, in which case the write is ignored
/// and the page stays dirty. A page also stays dirty if its write fails. The error is reported when a foreground write retries it.
/// </remarks>
internal sealed unsafe class BackgroundPageWriter : IDisposable
{
    private readonly object _gate = new();
    private readonly PageFile _file;
    private readonly TreePageCache _cache;
    private readonly PageWriteCoalescer _writeCoalescer;
    private readonly List<uint> _batchPageNumbers = [];     // changed only by the writer, while no batch is in flight
    private Thread? _thread;
    private uint _growthTargetPageCount;
    private (uint First, uint Last)? _writeBackRange;
    private long _batchesDone;
    private bool _hasLastBatchFailed;
    private ExceptionDispatchInfo? _unexpectedError;     // an unexpected error, rethrown to the writer because this thread has no caller
    private bool _isClosed;

    public BackgroundPageWriter(PageFile file, TreePageCache cache)
    {
        _file = file;
        _cache = cache;
        _writeCoalescer = new PageWriteCoalescer(file, cache.PendingChecksums.MarkWrittenInBackground);
    }

    /// <summary>The number of batches started. Writer only.</summary>
    public long BatchesStarted { get; private set; }

    /// <summary>Whether a batch is in flight.</summary>
    public bool IsBatchInFlight => Volatile.Read(ref _batchesDone) < BatchesStarted;

    /// <summary>Whether a page is in the batch in flight. Writer only.</summary>
    public bool IsWriting(uint page) => IsBatchInFlight && _batchPageNumbers.BinarySearch(page) >= 0;

    /// <summary>Starts a batch. No other batch may be in flight. Writer only, between two changes.</summary>
    /// <param name="pages">Dirty pages, in order.</param>
    /// <param name="growthTargetPageCount">The page count to grow the file to first, or 0 to keep its size.</param>
    /// <param name="writeBackRange">A range of pages to start writeback for. It must be null while a checkpoint is running.</param>
    public void BeginBatch(List<uint> pages, uint growthTargetPageCount = 0, (uint First, uint Last)? writeBackRange = null)
    {
        Invariant.Check(!IsBatchInFlight);
        _unexpectedError?.Throw();
        _cache.DirtyPages.MarkBeingWritten(pages);
        using (Uninterruptible.Enter(_gate))
        {
            _batchPageNumbers.Clear();
            _batchPageNumbers.AddRange(pages);
            (_growthTargetPageCount, _writeBackRange) = (growthTargetPageCount, writeBackRange);
            BatchesStarted++;
            Monitor.PulseAll(_gate);
        }
        if (_thread is not null)
            return;
        _thread = new Thread(Run) { IsBackground = true, Name = "RaftKv pages" };
        _thread.Start();
    }

    /// <summary>Whether the last batch failed.</summary>
    public bool HasLastBatchFailed => Volatile.Read(ref _hasLastBatchFailed);

    /// <summary>Waits until a batch and all earlier batches have finished.</summary>
    public void WaitForBatch(long batchNumber)
    {
        using (Uninterruptible.Enter(_gate))
        {
            Uninterruptible.WaitWhile(_gate, (Writer: this, Batch: batchNumber), static wait => wait.Writer._batchesDone < wait.Batch);
        }
    }

    private void Run()
    {
        while (true)
        {
            using (Uninterruptible.Enter(_gate))
            {
                while (_batchesDone == BatchesStarted && !_isClosed)
                    Monitor.Wait(_gate);
                if (_batchesDone == BatchesStarted)
                    return;
            }
            bool isWritten = TryWriteBatch();
            using (Uninterruptible.Enter(_gate))
            {
                _hasLastBatchFailed = !isWritten;
                Volatile.Write(ref _batchesDone, _batchesDone + 1);
                Monitor.PulseAll(_gate);
            }
        }
    }

    private bool TryWriteBatch()
    {
        try
        {
            if (_growthTargetPageCount > 0)
                _file.Grow(_growthTargetPageCount);
            if (_writeBackRange is var (first, last))
                _file.BeginWriteBack(first, last);
            WriteBatch();
            return true;
        }
        catch (Exception exception)
        {
            _writeCoalescer.DiscardStagedPages();
            if (exception is not StorageException)
                _unexpectedError = ExceptionDispatchInfo.Capture(exception);
            return false;
        }
        finally
        {
            _cache.DirtyPages.RequeueUnwritten(_batchPageNumbers);
        }
    }

    private void WriteBatch()
    {
        foreach (uint page in _batchPageNumbers)
        {
            NodePage copy = _writeCoalescer.Stage(page);
            Buffer.MemoryCopy(_cache.FrameOf(page), copy.StartAddress, _cache.PageSizeBytes, _cache.PageSizeBytes);
            // Skip the seal if the writer changed the page, because the copy may then be torn.
            if (_cache.DirtyPages.IsBeingWritten(page))
                _cache.PendingChecksums.FillChildChecksums(copy);
        }
        _writeCoalescer.WriteStagedPages();
    }

    public void Dispose()
    {
        using (Uninterruptible.Enter(_gate))
        {
            _isClosed = true;
            Monitor.PulseAll(_gate);
        }
        Uninterruptible.Join(_thread);
        _writeCoalescer.Dispose();
    }
}
