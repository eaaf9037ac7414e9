namespace RaftKv.Storage.Local;

/// <summary>
/// Lets one thread write at a time. A caller that finds no writer becomes the writer, and commits the batches of all waiting callers together.
/// </summary>
/// <remarks>Asynchronous callers never write. The first of them starts a thread, which competes to be the writer on their behalf.</remarks>
/// <param name="commit">Gives every request an outcome, and does not throw.</param>
/// <param name="runsInline">Whether a simulation calls <see cref="TryWriteWaiting"/> in place of that thread.</param>
internal sealed class LocalCommitQueue(Action<List<LocalCommitRequest>> commit, bool runsInline)
{
    /// <summary>Limits asynchronous requests. The others are bounded by the number of threads that they block.</summary>
    public const int WaitingCountMax = 1 << 16;

    private const int WaitingBytesMax = 256 << 20;
    private const int GroupBytesMax = 4 << 20;

    private readonly object _gate = new();
    private readonly LinkedList<LocalCommitRequest> _waiting = [];
    private long _waitingBytes;
    private bool _needsThread = !runsInline;
    private bool _hasWriter;
    private bool _isClosed;

    public int WaitingCount
    {
        get
        {
            using (Uninterruptible.Enter(_gate))
                return _waiting.Count;
        }
    }

    /// <summary>Returns when the request has an outcome.</summary>
    /// <exception cref="ObjectDisposedException">The queue was closed before the request was written.</exception>
    /// <exception cref="ThreadInterruptedException">The request was still waiting, and will not be written.</exception>
    public void SubmitAndWait(LocalCommitRequest request)
    {
        if (WaitForTurn(request) is { } group)
            Write(group);
    }

    /// <summary>Adds an asynchronous request, or completes it with the reason why it cannot wait.</summary>
    public void Submit(LocalCommitRequest request, CancellationToken cancellationToken)
    {
        using (Uninterruptible.Enter(_gate))
        {
            if (FindRejection(cancellationToken) is { } rejection)
            {
                Reject(request, rejection);
                return;
            }
            if (_needsThread)
                new Thread(WriteUntilClosed) { IsBackground = true, Name = "RaftKv local commits" }.UnsafeStart();
            _needsThread = false;
            Add(request);
            if (!_hasWriter)
                Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Cancels an asynchronous request, if it is still waiting.</summary>
    public void Cancel(LocalCommitRequest request, CancellationToken cancellationToken)
    {
        using (Uninterruptible.Enter(_gate))
        {
            if (request.Node.List is not null)
                Reject(request, new OperationCanceledException(cancellationToken));
        }
    }

    /// <summary>Waits for requests and for its turn, and writes one group. Returns false if the queue was closed instead.</summary>
    public bool TryWriteWaiting()
    {
        List<LocalCommitRequest> group;
        using (Uninterruptible.Enter(_gate))
        {
            while (!_isClosed && (_hasWriter || _waiting.Count == 0))
                Monitor.Wait(_gate);
            if (_isClosed)
                return false;
            group = BeginTurn(bytes: 0);
        }
        Write(group);
        return true;
    }

    /// <summary>Runs a step as the writer, unless a commit is running or waiting.</summary>
    /// <returns>The step's result, or false if it did not run.</returns>
    public bool TryRunWhenIdle(Func<bool> step)
    {
        using (Uninterruptible.Enter(_gate))
        {
            if (_hasWriter || _isClosed || _waiting.Count > 0)
                return false;
            _hasWriter = true;
        }
        try
        {
            return step();
        }
        finally
        {
            EndTurn([]);
        }
    }

    /// <summary>Rejects the waiting and all later requests, and waits for the current writer.</summary>
    public void Close()
    {
        using (Uninterruptible.Enter(_gate))
        {
            _isClosed = true;
            foreach (LocalCommitRequest request in _waiting.Where(static request => request.OnDone is not null).ToList())
                Reject(request, new ObjectDisposedException(nameof(LocalStore)));
            Monitor.PulseAll(_gate);
            Uninterruptible.WaitWhile(_gate, this, static queue => queue._hasWriter);
        }
    }

    // Returns the group that this thread must write, or null if another thread has written the request.
    private List<LocalCommitRequest>? WaitForTurn(LocalCommitRequest request)
    {
        using (Uninterruptible.Enter(_gate))
        {
            Add(request);
            try
            {
                while (_hasWriter && !request.IsDone)
                    Uninterruptible.WaitForPulseOrInterrupt(_gate);
            }
            catch (ThreadInterruptedException)
            {
                if (request.Node.List is not null)
                    throw;
                // Another thread has taken the batch. The caller must learn the outcome, and must not change the batch before then.
                Uninterruptible.WaitWhile(_gate, request, static taken => !taken.IsDone);
                Thread.CurrentThread.Interrupt();
            }
            finally
            {
                Remove(request);
            }
            if (request.IsDone)
                return null;
            ObjectDisposedException.ThrowIf(_isClosed, typeof(LocalStore));
            List<LocalCommitRequest> group = BeginTurn(request.Bytes);
            group.Add(request);
            return group;
        }
    }

    private void WriteUntilClosed()
    {
        while (TryWriteWaiting())
            continue;
    }

    // Takes the oldest requests into a group that already has the given size.
    private List<LocalCommitRequest> BeginTurn(long bytes)
    {
        List<LocalCommitRequest> group = [];
        for (; bytes < GroupBytesMax && _waiting.First?.Value is { } request; bytes += request.Bytes)
        {
            Remove(request);
            group.Add(request);
        }
        _hasWriter = true;
        return group;
    }

    private void Write(List<LocalCommitRequest> group)
    {
        try
        {
            commit(group);
            group.ForEach(ReportOutcome);
        }
        finally
        {
            EndTurn(group);
        }
    }

    // Completing a task can wait for a lock of the runtime.
    private static void ReportOutcome(LocalCommitRequest request) => Uninterruptible.Run(request, static done => done.OnDone?.Invoke());

    private void EndTurn(List<LocalCommitRequest> group)
    {
        using (Uninterruptible.Enter(_gate))
        {
            group.ForEach(static request => request.IsDone = true);
            _hasWriter = false;
            Monitor.PulseAll(_gate);
        }
    }

    private Exception? FindRejection(CancellationToken cancellationToken)
    {
        if (_isClosed)
            return new ObjectDisposedException(nameof(LocalStore));
        if (cancellationToken.IsCancellationRequested)
            return new OperationCanceledException(cancellationToken);
        return _waiting.Count < WaitingCountMax && _waitingBytes < WaitingBytesMax ? null : new StorageBusyException(
            $"The commit was not applied, because {_waiting.Count} commits with {_waitingBytes} bytes are waiting. Await them, and then retry.");
    }

    private void Reject(LocalCommitRequest request, Exception error)
    {
        Remove(request);
        request.Error = error;
        ReportOutcome(request);
    }

    private void Add(LocalCommitRequest request)
    {
        _waiting.AddLast(request.Node);
        _waitingBytes += request.Bytes;
    }

    private void Remove(LocalCommitRequest request)
    {
        if (request.Node.List is null)
            return;
        _waiting.Remove(request.Node);
        _waitingBytes -= request.Bytes;
    }
}
