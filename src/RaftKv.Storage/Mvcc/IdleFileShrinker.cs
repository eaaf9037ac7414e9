using System.Runtime.ExceptionServices;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Shrinks the file when the store is nearly idle. Under load, the pages freed between two checkpoints are kept for the next puts, but an idle store
/// does not need them. An idle store also receives no calls, so this class runs its own thread while there are surplus pages.
/// </summary>
/// <remarks>
/// This costs a busy store nothing. Pages move only if puts, at their recent rate, would need more than <see cref="IntervalsToFillSurplusMin"/> of
/// the thread's pauses to fill the surplus pages. Moving stops as soon as the load returns. If the file does not shrink, for example because of an
/// old reader, the pauses grow.
/// </remarks>
internal sealed class IdleFileShrinker(MvccStore store, int intervalMilliseconds) : IDisposable
{
    private const int IntervalsToFillSurplusMin = 64;
    private const int BackoffFactorMax = 1024;

    // The first round moves pages into the space that puts freed. Each later round uses the space that the previous round freed.
    private const int ShrinkRoundsMax = 4;

    // The pages to move while the writer is blocked. Moving this many takes under a millisecond if they are cached.
    private const int PagesMovedPerStep = 64;

    private readonly object _gate = new();
    private Thread? _thread;
    private ExceptionDispatchInfo? _backgroundFailure;     // rethrown by the next StartIfNeeded call, because this thread has no caller
    private int _backoffFactor = 1;
    private volatile bool _isClosed;

    private TreeFileShrinker Shrinker => store.TreeStore.Shrinker;

    /// <summary>Starts the background thread if the file has surplus pages.</summary>
    public void StartIfNeeded()
    {
        _backgroundFailure?.Throw();
        if (Shrinker.SurplusPageCount == 0)
            return;
        using (Uninterruptible.Enter(_gate))
        {
            if (_thread is not null || _isClosed)
                return;
            _thread = new Thread(Run) { IsBackground = true, Name = "RaftKv shrinker" };
            _thread.Start();
        }
    }

    /// <summary>Releases the surplus pages, concurrently with readers and the writer.</summary>
    /// <param name="pagesCreatedMax">The call stops when <see cref="TreeFileShrinker.PagesCreated"/> exceeds this value.</param>
    /// <returns>False if the file is still too long although the writer did not interrupt the work.</returns>
    public bool ReleaseSurplusPages(long pagesCreatedMax = long.MaxValue)
    {
        for (int round = 0; round < ShrinkRoundsMax && !_isClosed; round++)
        {
            store.Checkpoint();
            if (Shrinker.SurplusPageCount == 0)
                return true;
            do
            {
                if (Shrinker.PagesCreated > pagesCreatedMax)
                    return true;
                store.TreeStore.YieldToWriteLockWaiter();
            }
            while (!_isClosed && store.ShrinkStep(PagesMovedPerStep));
        }
        if (!_isClosed)
            store.Checkpoint();
        return Shrinker.SurplusPageCount == 0;
    }

    private void Run()
    {
        try
        {
            while (WaitUntilIdle())
                _backoffFactor = TryReleaseSurplusPages() ? 1 : Math.Min(2 * _backoffFactor, BackoffFactorMax);
        }
        catch (Exception exception)
        {
            _backgroundFailure = ExceptionDispatchInfo.Capture(exception);
        }
    }

    private bool TryReleaseSurplusPages()
    {
        try
        {
            return ReleaseSurplusPages(Shrinker.PagesCreated + Shrinker.SurplusPageCount / IntervalsToFillSurplusMin);
        }
        catch (StorageException exception) when (exception is StorageFullException or StorageBusyException)
        {
            return false;
        }
    }

    // Waits until the store is nearly idle. Returns false if there are no surplus pages, or the store is closing.
    private bool WaitUntilIdle()
    {
        using (Uninterruptible.Enter(_gate))
        {
            while (!_isClosed && Shrinker.SurplusPageCount > 0)
            {
                long pagesCreatedBefore = Shrinker.PagesCreated;
                Monitor.Wait(_gate, intervalMilliseconds * _backoffFactor);
                if (!_isClosed && !store.IsSweeping
                    && (Shrinker.PagesCreated - pagesCreatedBefore) * IntervalsToFillSurplusMin < Shrinker.SurplusPageCount)
                    return true;
            }
            // Clear this under the lock, so that the next StartIfNeeded call starts a new thread.
            _thread = null;
            return false;
        }
    }

    /// <summary>Stops the thread, and waits for it to finish any checkpoint in progress.</summary>
    public void Dispose()
    {
        Thread? thread;
        using (Uninterruptible.Enter(_gate))
        {
            _isClosed = true;
            thread = _thread;
            Monitor.PulseAll(_gate);
        }
        Uninterruptible.Join(thread);
    }
}
