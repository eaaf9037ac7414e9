namespace RaftKv.Coordination;

/// <summary>The deadline of a wait for other holders or participants. Requests to the store have their own timeouts.</summary>
internal sealed class WaitDeadline(TimeProvider timeProvider, TimeSpan timeout)
{
    // Timers do not support much longer delays.
    private static readonly TimeSpan TimerDelayMax = TimeSpan.FromDays(1);

    private readonly long _startedAt = timeProvider.GetTimestamp();

    public TimeSpan Timeout => timeout;

    public bool IsExpired => Remaining <= TimeSpan.Zero;

    public TimeSpan Remaining =>
        timeout == System.Threading.Timeout.InfiniteTimeSpan ? TimerDelayMax : timeout - timeProvider.GetElapsedTime(_startedAt);

    /// <summary>
    /// Like <see cref="KeyChangeWaiter.WaitForChangeAsync"/>, but also returns at the deadline. The caller must check its condition.
    /// </summary>
    public ValueTask WaitForChangeAsync(
        IKeyValueStore store, KeyRange keys, long afterRevision, bool onlyDeletes, CancellationToken cancellationToken) =>
        WaitAsync(token => KeyChangeWaiter.WaitForChangeAsync(store, keys, afterRevision, onlyDeletes, token), cancellationToken);

    /// <summary>Runs a wait, and cancels it at the timeout. It may also return earlier, so the caller must check its condition.</summary>
    public async ValueTask WaitAsync(Func<CancellationToken, ValueTask> wait, CancellationToken cancellationToken)
    {
        TimeSpan remaining = Remaining;
        if (remaining <= TimeSpan.Zero)
            return;
        using CancellationTokenSource timeoutSource = new(remaining < TimerDelayMax ? remaining : TimerDelayMax, timeProvider);
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        try
        {
            await wait(linkedCancellation.Token).InPlace();
        }
        catch (OperationCanceledException) when (linkedCancellation.IsCancellationRequested)
        {
            // If the caller canceled, throw with the caller's own token, so that it recognizes the exception. Otherwise the deadline has passed.
            cancellationToken.ThrowIfCancellationRequested();
        }
    }
}
