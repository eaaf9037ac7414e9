namespace RaftKv.Machine;

/// <summary>Notifies waiters that the store has reached a revision. Nothing is queued: a late waiter reads the store.</summary>
/// <param name="continuesInline">Whether waiters continue inside <see cref="Publish"/>, for single-threaded simulations.</param>
internal sealed class RevisionSignal(bool continuesInline = false)
{
    private readonly Lock _lock = new();
    private readonly TaskCreationOptions _waiterOptions =
        continuesInline ? TaskCreationOptions.None : TaskCreationOptions.RunContinuationsAsynchronously;

    // Each waiter has its own task, because the runtime runs only one continuation of a task inline.
    private LinkedList<TaskCompletionSource> _waiters = new();
    private Exception? _closeReason;
    private long _revision;
    private long _storeGeneration;

    /// <summary>Called with the new store's revision when the store was replaced, before anything is written to it.</summary>
    public Action<long>? OnStoreReplaced { get; set; }

    /// <summary>Called once the signal is closed.</summary>
    public Action? OnClosed { get; set; }

    /// <summary>
    /// Raised synchronously after each new revision, after a restart and when the signal is closed. Handlers must only schedule work.
    /// </summary>
    public event Action? Changed;

    /// <summary>The newest published revision.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <summary>Whether anyone waits for new revisions. The result may be stale.</summary>
    public bool HasListeners => _waiters.Count > 0 || Changed is not null;

    /// <summary>How often the store was replaced.</summary>
    public long StoreGeneration => Volatile.Read(ref _storeGeneration);

    /// <summary>The reason why the signal was closed, or null while it is open.</summary>
    public Exception? CloseReason => Volatile.Read(ref _closeReason);

    /// <summary>Completes when the revision is reached, the store is replaced, or the signal is closed.</summary>
    /// <returns>The reason why the signal was closed, or null while it is open.</returns>
    public Task<Exception?> WaitForRevisionAsync(long revision, CancellationToken cancellationToken) =>
        WaitForRevisionAsync(revision, StoreGeneration, cancellationToken);

    /// <param name="revision">The revision.</param>
    /// <param name="storeGeneration">The value of <see cref="StoreGeneration"/> when the revision was chosen.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <inheritdoc cref="WaitForRevisionAsync(long, CancellationToken)"/>
    public async Task<Exception?> WaitForRevisionAsync(long revision, long storeGeneration, CancellationToken cancellationToken)
    {
        while (true)
        {
            LinkedListNode<TaskCompletionSource> waiter;
            lock (_lock)
            {
                if (_closeReason is not null || _revision >= revision || _storeGeneration != storeGeneration)
                    return _closeReason;
                waiter = _waiters.AddLast(new TaskCompletionSource(_waiterOptions));
            }
            try
            {
                await waiter.Value.Task.OrCanceled(cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                RemoveWaiter(waiter);
            }
        }
    }

    /// <summary>Waits for a time. It returns early if the signal is closed or the store is replaced.</summary>
    /// <returns>The reason why the signal was closed, or null while it is open.</returns>
    public async Task<Exception?> DelayAsync(TimeSpan delay, TimeProvider time)
    {
        using CancellationTokenSource timeout = new(delay, time);
        await ((Task)WaitForRevisionAsync(long.MaxValue, timeout.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return CloseReason;
    }

    /// <summary>Publishes a revision. In production, waiters continue on other threads, so they do not delay the apply worker.</summary>
    public void Publish(long revision)
    {
        LinkedList<TaskCompletionSource>? waiters;
        lock (_lock)
        {
            if (revision <= _revision)
                return;
            Volatile.Write(ref _revision, revision);
            waiters = TakeWaiters();
        }
        Wake(waiters);
    }

    /// <summary>
    /// Publishes the revision of a store that has replaced the previous one. The revision may be lower, until the store catches up.
    /// </summary>
    public void PublishStoreReplaced(long revision)
    {
        LinkedList<TaskCompletionSource>? waiters;
        lock (_lock)
        {
            Volatile.Write(ref _revision, revision);
            Volatile.Write(ref _storeGeneration, _storeGeneration + 1);
            waiters = TakeWaiters();
        }
        OnStoreReplaced?.Invoke(revision);
        Wake(waiters);
    }

    /// <summary>Ends all current and future waits with the given reason.</summary>
    public void Close(Exception reason)
    {
        LinkedList<TaskCompletionSource>? waiters;
        lock (_lock)
        {
            _closeReason ??= reason;
            waiters = TakeWaiters();
        }
        Wake(waiters);
        OnClosed?.Invoke();
    }

    private void Wake(LinkedList<TaskCompletionSource>? waiters)
    {
        for (LinkedListNode<TaskCompletionSource>? waiter = waiters?.First; waiter is not null; waiter = waiter.Next)
            waiter.Value.SetResult();
        Changed?.Invoke();
    }

    private LinkedList<TaskCompletionSource>? TakeWaiters()
    {
        if (_waiters.Count == 0)
            return null;
        LinkedList<TaskCompletionSource> waiters = _waiters;
        _waiters = new LinkedList<TaskCompletionSource>();
        return waiters;
    }

    // Removes a waiter that was canceled.
    private void RemoveWaiter(LinkedListNode<TaskCompletionSource> waiter)
    {
        lock (_lock)
        {
            if (waiter.List == _waiters)
                _waiters.Remove(waiter);
        }
    }
}
