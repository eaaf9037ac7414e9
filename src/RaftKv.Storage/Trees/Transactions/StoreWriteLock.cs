namespace RaftKv.Storage.Trees;

/// <summary>
/// The store's write lock. It is held by a write transaction, or briefly by work that must exclude the writer. Sliced work yields to waiting threads.
/// </summary>
internal sealed class StoreWriteLock
{
    private readonly BinarySemaphore _semaphore = new();
    private int _waiterCount;
    private int _acquisitionCount;

    // The thread on which the application began the open write transaction, or 0. The transaction may have moved to another thread since.
    private volatile int _applicationThreadId;

    public int ApplicationWaitMillisecondsMax { get; set; } = 3000;

    /// <summary>Acquires the lock. <see cref="Leave"/> releases it.</summary>
    public void Enter()
    {
        Interlocked.Increment(ref _waiterCount);
        _semaphore.Wait();
        Interlocked.Decrement(ref _waiterCount);
        Volatile.Write(ref _acquisitionCount, _acquisitionCount + 1);
    }

    public void Leave()
    {
        _applicationThreadId = 0;
        _semaphore.Release();
    }

    /// <summary>Records that the holder is a transaction which only the application can end. Holder only.</summary>
    public void MarkHeldByApplication() => _applicationThreadId = Environment.CurrentManagedThreadId;

    /// <summary>Waits a limited time for the application's transaction, because the caller may be the very code that has to end it.</summary>
    /// <param name="ofAnyThread">Whether the limit also applies to a transaction that another thread began.</param>
    /// <exception cref="InvalidOperationException">The transaction is still open.</exception>
    public void WaitForApplication(bool ofAnyThread = false)
    {
        int acquisitionCount = Volatile.Read(ref _acquisitionCount);
        int threadId = _applicationThreadId;
        if (threadId == 0 || !(ofAnyThread || threadId == Environment.CurrentManagedThreadId))
            return;
        _semaphore.WaitForRelease(ApplicationWaitMillisecondsMax);
        if (_applicationThreadId != 0 && Volatile.Read(ref _acquisitionCount) == acquisitionCount)
        {
            throw new InvalidOperationException(
                $"The store's write transaction is still open after {ApplicationWaitMillisecondsMax} ms, so this call did nothing, and the store "
                + "stays open. Commit or dispose the transaction first.");
        }
    }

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
