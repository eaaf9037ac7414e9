namespace RaftKv.Storage.Local;

/// <summary>
/// Lets one thread write at a time. A caller that finds no writer becomes the writer, and commits the batches of all waiting callers together.
/// </summary>
/// <remarks>The queue is bounded by the number of committing threads, because each of them blocks.</remarks>
/// <param name="commit">Gives every request an outcome, and does not throw.</param>
internal sealed class LocalCommitQueue(Action<List<LocalCommitRequest>> commit)
{
    private const int GroupBytesMax = 4 << 20;

    private readonly object _gate = new();
    private readonly List<LocalCommitRequest> _waiting = [];
    private bool _hasWriter;
    private bool _isClosed;

    public int WaitingCount
    {
        get
        {
            lock (_gate)
                return _waiting.Count;
        }
    }

    /// <summary>Returns when the request has an outcome.</summary>
    /// <exception cref="ObjectDisposedException">The queue was closed before the request was written.</exception>
    public void SubmitAndWait(LocalCommitRequest request)
    {
        if (WaitForTurn(request) is not { } group)
            return;
        try
        {
            commit(group);
        }
        finally
        {
            EndTurn(group);
        }
    }

    /// <summary>Runs a step as the writer, unless a commit is running or waiting.</summary>
    /// <returns>The step's result, or false if it did not run.</returns>
    public bool TryRunWhenIdle(Func<bool> step)
    {
        lock (_gate)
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
        lock (_gate)
        {
            _isClosed = true;
            while (_hasWriter)
                Monitor.Wait(_gate);
        }
    }

    // Returns the group that this thread must write, or null if another thread has written the request.
    private List<LocalCommitRequest>? WaitForTurn(LocalCommitRequest request)
    {
        lock (_gate)
        {
            _waiting.Add(request);
            try
            {
                while (_hasWriter && !request.IsDone)
                    Monitor.Wait(_gate);
            }
            finally
            {
                _waiting.Remove(request);
            }
            if (request.IsDone)
                return null;
            ObjectDisposedException.ThrowIf(_isClosed, typeof(LocalStore));
            int count = 0;
            for (long bytes = request.Batch.Changes.Length; count < _waiting.Count && bytes < GroupBytesMax; count++)
                bytes += _waiting[count].Batch.Changes.Length;
            List<LocalCommitRequest> group = [.. _waiting.Take(count), request];
            _waiting.RemoveRange(0, count);
            _hasWriter = true;
            return group;
        }
    }

    private void EndTurn(List<LocalCommitRequest> group)
    {
        lock (_gate)
        {
            group.ForEach(static request => request.IsDone = true);
            _hasWriter = false;
            Monitor.PulseAll(_gate);
        }
    }
}
