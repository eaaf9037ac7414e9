using System.Runtime.ExceptionServices;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Makes the file shorter once hardly anything is written to it. Under load the pages that puts replace between two checkpoints stay free, as the
/// next puts need as many; at rest they are waste, and nobody calls the store any more. So this has a thread of its own, as long as there is waste.
/// </summary>
/// <remarks>
/// A busy store pays nothing: pages move only when, at the pace of the last pause, puts would take longer than <see cref="PausesMin"/> pauses to
/// fill as many again, and they stop as soon as the load is back. When the file gets no shorter, as with a reader of long ago, the pauses become
/// longer.
/// </remarks>
internal sealed class RestingShrinker(MvccStore store, int pauseMilliseconds) : IDisposable
{
    private const int PausesMin = 64;
    private const int PauseGrowthMax = 1024;

    // The first makes free what puts replaced and moves pages there, the next ones what that freed.
    private const int RoundsMax = 4;

    // A writer may have to wait for them: under a millisecond, unless they come from the disk.
    private const int PagesPerSlice = 64;

    private readonly object _turn = new();
    private Thread? _thread;
    private ExceptionDispatchInfo? _defect;     // for whoever does the housekeeping, as this thread has nobody to tell
    private int _pauseGrowth = 1;
    private volatile bool _isClosed;

    private TreeShrinker Shrinker => store.Trees.Shrinker;

    /// <summary>Has the thread wait for rest if there is something to give back.</summary>
    public void Watch()
    {
        _defect?.Throw();
        if (Shrinker.PagesToSpare == 0)
            return;
        lock (_turn)
        {
            if (_thread is not null || _isClosed)
                return;
            _thread = new Thread(Run) { IsBackground = true, Name = "RaftKv shrinker" };
            _thread.Start();
        }
    }

    /// <summary>Gives back what only a busy store needs, beside readers and the writer.</summary>
    /// <param name="pagesMadeMax">It ends when <see cref="TreeShrinker.PagesMade"/> has passed this.</param>
    /// <returns>False when that was in vain: the file is longer than it should be, although the writer left time.</returns>
    public bool GiveBack(long pagesMadeMax = long.MaxValue)
    {
        for (int round = 0; round < RoundsMax && !_isClosed; round++)
        {
            store.Checkpoint();
            if (Shrinker.PagesToSpare == 0)
                return true;
            do
            {
                if (Shrinker.PagesMade > pagesMadeMax)
                    return true;
                store.Trees.LetWaiterPass();
            }
            while (!_isClosed && store.ShrinkStep(PagesPerSlice));
        }
        if (!_isClosed)
            store.Checkpoint();
        return Shrinker.PagesToSpare == 0;
    }

    private void Run()
    {
        try
        {
            while (WaitForRest())
                _pauseGrowth = TryGiveBack() ? 1 : Math.Min(2 * _pauseGrowth, PauseGrowthMax);
        }
        catch (Exception exception)
        {
            _defect = ExceptionDispatchInfo.Capture(exception);
        }
    }

    private bool TryGiveBack()
    {
        try
        {
            return GiveBack(Shrinker.PagesMade + Shrinker.PagesToSpare / PausesMin);
        }
        catch (StorageException exception) when (exception is StorageFullException or StorageBusyException)
        {
            return false;
        }
    }

    // False when there is nothing to give back any more, or the store is being closed.
    private bool WaitForRest()
    {
        lock (_turn)
        {
            while (!_isClosed && Shrinker.PagesToSpare > 0)
            {
                long made = Shrinker.PagesMade;
                Monitor.Wait(_turn, pauseMilliseconds * _pauseGrowth);
                if (!_isClosed && !store.CompactionPending && (Shrinker.PagesMade - made) * PausesMin < Shrinker.PagesToSpare)
                    return true;
            }
            // Decided under the lock: whoever frees more from now on starts another thread.
            _thread = null;
            return false;
        }
    }

    /// <summary>Ends the thread, which may be in the middle of a checkpoint.</summary>
    public void Dispose()
    {
        Thread? thread;
        lock (_turn)
        {
            _isClosed = true;
            thread = _thread;
            Monitor.PulseAll(_turn);
        }
        thread?.Join();
    }
}
