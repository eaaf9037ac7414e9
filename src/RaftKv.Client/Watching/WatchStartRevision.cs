namespace RaftKv.Client.Watching;

/// <summary>
/// Looks up the start revision for watches that begin at the current revision. Later writes wait for the lookup, so that a watch sees every write
/// that its client issues after it.
/// </summary>
internal sealed class WatchStartRevision(Func<KeyRange, Task<long>> ask)
{
    private readonly Lock _lock = new();
    private readonly HashSet<Task> _asked = [];
    private int _count;

    /// <summary>Returns the revision after the current one.</summary>
    public Task<long> NextAsync(KeyRange range)
    {
        Task<long> asked = ask(range);
        lock (_lock)
        {
            _asked.Add(asked);
            _count = _asked.Count;
        }
        _ = asked.ContinueWith(Answered, TaskScheduler.Default);
        return asked;
    }

    /// <summary>Waits until all lookups that have started are complete.</summary>
    public ValueTask SettleAsync(CancellationToken cancellationToken)
    {
        if (Volatile.Read(ref _count) == 0)
            return ValueTask.CompletedTask;
        lock (_lock)
            return new ValueTask(Task.WhenAll(_asked).ContinueWith(static _ => { }, TaskScheduler.Default).WaitAsync(cancellationToken));
    }

    private void Answered(Task asked)
    {
        // Mark the exception as observed. The watch's consumer receives it.
        _ = asked.Exception;
        lock (_lock)
        {
            _asked.Remove(asked);
            _count = _asked.Count;
        }
    }
}
