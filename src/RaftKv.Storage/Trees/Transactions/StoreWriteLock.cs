namespace RaftKv.Storage.Trees;

/// <summary>
/// The store's write lock. It is held by a write transaction, or briefly by work that must exclude the writer. Sliced work yields to waiting threads.
/// </summary>
internal sealed class StoreWriteLock
{
    private readonly BinarySemaphore _semaphore = new();
    private int _waiterCount;
    private int _acquisitionCount;

    /// <summary>Acquires the lock. <see cref="Leave"/> releases it.</summary>
    public void Enter()
    {
        Interlocked.Increment(ref _waiterCount);
        _semaphore.Wait();
        Interlocked.Decrement(ref _waiterCount);
        Volatile.Write(ref _acquisitionCount, _acquisitionCount + 1);
    }

    public void Leave() => _semaphore.Release();

    /// <summary>Runs slices until the work is done. It holds the lock during each slice, and yields between them.</summary>
    /// <param name="runSlice">Does a small amount of work, and returns whether more remains.</param>
    public void RunInSlices(Func<bool> runSlice)
    {
        for (bool hasMore = true; hasMore;)
        {
            YieldToWaiter();
            Enter();
            try
            {
                hasMore = runSlice();
            }
            finally
            {
                Leave();
            }
        }
    }

    /// <summary>
    /// Waits until a waiting thread, if there is one, has acquired the lock. This keeps a caller that locks repeatedly from starving the others.
    /// </summary>
    public void YieldToWaiter()
    {
        int acquisitionCount = Volatile.Read(ref _acquisitionCount);
        while (Volatile.Read(ref _waiterCount) > 0 && Volatile.Read(ref _acquisitionCount) == acquisitionCount)
            Thread.Yield();
    }
}
