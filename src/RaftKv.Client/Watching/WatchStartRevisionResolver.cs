namespace RaftKv.Client.Watching;

/// <summary>
/// Looks up the start revision for watches that begin at the current revision. Later writes wait for the lookup, so that a watch sees every write
/// that its client issues after it.
/// </summary>
internal sealed class WatchStartRevisionResolver(Func<KeyRange, Task<long>> lookUpRevision)
{
    private readonly Lock _lock = new();
    private readonly HashSet<Task> _pendingLookups = [];
    private int _pendingCount;

    /// <summary>Returns the revision after the current one.</summary>
    public Task<long> GetNextRevisionAsync(KeyRange range)
    {
        Task<long> lookupTask = lookUpRevision(range);
        lock (_lock)
        {
            _pendingLookups.Add(lookupTask);
            _pendingCount = _pendingLookups.Count;
        }
        _ = lookupTask.ContinueWith(OnLookupCompleted, TaskScheduler.Default);
        return lookupTask;
    }

    /// <summary>Waits until all lookups that have started are complete.</summary>
    public ValueTask WaitForLookupsAsync(CancellationToken cancellationToken)
    {
        if (Volatile.Read(ref _pendingCount) == 0)
            return ValueTask.CompletedTask;
        lock (_lock)
            return new ValueTask(Task.WhenAll(_pendingLookups).ContinueWith(static _ => { }, TaskScheduler.Default).WaitAsync(cancellationToken));
    }

    private void OnLookupCompleted(Task lookupTask)
    {
        // Mark the exception as observed. The watch's consumer receives it.
        _ = lookupTask.Exception;
        lock (_lock)
        {
            _pendingLookups.Remove(lookupTask);
            _pendingCount = _pendingLookups.Count;
        }
    }
}
