namespace RaftKv.Machine;

/// <summary>Tells any number of waiters that the store has reached a revision. Nothing is queued: who is late reads the store.</summary>
/// <param name="continuesInline">Whether waiters go on inside <see cref="Publish"/>, for simulations on one thread.</param>
internal sealed class RevisionSignal(bool continuesInline = false)
{
    private readonly Lock _gate = new();
    private readonly TaskCreationOptions _waiting =
        continuesInline ? TaskCreationOptions.None : TaskCreationOptions.RunContinuationsAsynchronously;

    // One task for each: of several that wait for the same one, the runtime lets only one go on inline.
    private LinkedList<TaskCompletionSource> _waiters = new();
    private Exception? _closedBy;
    private long _revision;
    private long _restarts;

    /// <summary>Called with the revision of a store that took the place of this one, before anything is written to it.</summary>
    public Action<long>? Restarted { get; set; }

    /// <summary>Called once the signal is closed.</summary>
    public Action? Closed { get; set; }

    /// <summary>Raised in place after each new revision, after a restart and when the signal is closed. Handlers only hand work on.</summary>
    public event Action? Moved;

    /// <summary>The newest revision that was announced.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <summary>Whether anybody waits for new revisions, as of some moment.</summary>
    public bool HasListeners => _waiters.Count > 0 || Moved is not null;

    /// <summary>How often another store took the place of this one.</summary>
    public long Restarts => Volatile.Read(ref _restarts);

    /// <summary>Why the signal is closed; null while it is not.</summary>
    public Exception? ClosedBy => Volatile.Read(ref _closedBy);

    /// <summary>
    /// Completes when the revision has been reached, at once if it has, when another store took the place of this one, or when the signal is closed.
    /// </summary>
    /// <returns>Why the signal is closed; null while it is not.</returns>
    public Task<Exception?> ReachAsync(long revision, CancellationToken cancellationToken) => ReachAsync(revision, Restarts, cancellationToken);

    /// <param name="revision">The revision.</param>
    /// <param name="restarts">What <see cref="Restarts"/> was when the revision was chosen.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <inheritdoc cref="ReachAsync(long, CancellationToken)"/>
    public async Task<Exception?> ReachAsync(long revision, long restarts, CancellationToken cancellationToken)
    {
        while (true)
        {
            LinkedListNode<TaskCompletionSource> waiter;
            lock (_gate)
            {
                if (_closedBy is not null || _revision >= revision || _restarts != restarts)
                    return _closedBy;
                waiter = _waiters.AddLast(new TaskCompletionSource(_waiting));
            }
            try
            {
                await waiter.Value.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                Forget(waiter);
            }
        }
    }

    /// <summary>Lets time pass; less when the signal is closed or another store takes the place of this one.</summary>
    /// <returns>Why the signal is closed; null while it is not.</returns>
    public async Task<Exception?> PauseAsync(TimeSpan length, TimeProvider time)
    {
        using CancellationTokenSource over = new(length, time);
        await ((Task)ReachAsync(long.MaxValue, over.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return ClosedBy;
    }

    /// <summary>Announces a revision. Waiters go on elsewhere in production; the caller, the apply worker, is not held up.</summary>
    public void Publish(long revision)
    {
        LinkedList<TaskCompletionSource>? waiters;
        lock (_gate)
        {
            if (revision <= _revision)
                return;
            Volatile.Write(ref _revision, revision);
            waiters = TakeWaiters();
        }
        Wake(waiters);
    }

    /// <summary>Announces the revision of another store in this one's place, which may be older: it is reached again.</summary>
    public void Restart(long revision)
    {
        LinkedList<TaskCompletionSource>? waiters;
        lock (_gate)
        {
            Volatile.Write(ref _revision, revision);
            Volatile.Write(ref _restarts, _restarts + 1);
            waiters = TakeWaiters();
        }
        Restarted?.Invoke(revision);
        Wake(waiters);
    }

    /// <summary>Ends all waiting, now and later, with the given reason.</summary>
    public void Close(Exception reason)
    {
        LinkedList<TaskCompletionSource>? waiters;
        lock (_gate)
        {
            _closedBy ??= reason;
            waiters = TakeWaiters();
        }
        Wake(waiters);
        Closed?.Invoke();
    }

    private void Wake(LinkedList<TaskCompletionSource>? waiters)
    {
        foreach (TaskCompletionSource waiter in waiters ?? [])
            waiter.SetResult();
        Moved?.Invoke();
    }

    private LinkedList<TaskCompletionSource>? TakeWaiters()
    {
        if (_waiters.Count == 0)
            return null;
        LinkedList<TaskCompletionSource> waiters = _waiters;
        _waiters = new LinkedList<TaskCompletionSource>();
        return waiters;
    }

    // One that gave up waits no more.
    private void Forget(LinkedListNode<TaskCompletionSource> waiter)
    {
        lock (_gate)
        {
            if (waiter.List == _waiters)
                _waiters.Remove(waiter);
        }
    }
}
