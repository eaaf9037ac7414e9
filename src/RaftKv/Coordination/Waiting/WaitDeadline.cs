namespace RaftKv.Coordination;

/// <summary>The deadline of a wait for other holders or participants. Requests to the store have their own timeouts.</summary>
internal sealed class WaitDeadline(TimeProvider time, TimeSpan timeout)
{
    // Timers do not support much longer delays.
    private static readonly TimeSpan TimerMax = TimeSpan.FromDays(1);

    private readonly long _start = time.GetTimestamp();

    public TimeSpan Timeout => timeout;

    public bool IsOver => Left <= TimeSpan.Zero;

    public TimeSpan Left => timeout == System.Threading.Timeout.InfiniteTimeSpan ? TimerMax : timeout - time.GetElapsedTime(_start);

    /// <summary>Like <see cref="ChangeWait.NextAsync"/>, but also returns at the deadline. The caller must check its condition.</summary>
    public ValueTask UntilChangedAsync(IKeyValueStore store, KeyRange keys, long seen, bool onlyDeletes, CancellationToken cancellationToken) =>
        UntilAsync(cancel => ChangeWait.NextAsync(store, keys, seen, onlyDeletes, cancel), cancellationToken);

    /// <summary>Waits until an entry of this process has left its wait queue, or until the deadline.</summary>
    /// <returns>The waiter that may proceed without reading the wait queue, or null.</returns>
    public async ValueTask<WaitEntry?> UntilGoneAsync(WaitEntry place, CancellationToken cancellationToken)
    {
        await UntilAsync(cancel => new ValueTask(place.Gone.WaitAsync(cancel)), cancellationToken).InPlace();
        return place.Gone.IsCompleted ? await place.Gone.InPlace() : null;
    }

    /// <summary>Runs a wait, and cancels it at the timeout. It may also return earlier, so the caller must check its condition.</summary>
    public async ValueTask UntilAsync(Func<CancellationToken, ValueTask> wait, CancellationToken cancellationToken)
    {
        TimeSpan left = Left;
        if (left <= TimeSpan.Zero)
            return;
        using CancellationTokenSource late = new(left < TimerMax ? left : TimerMax, time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, late.Token);
        try
        {
            await wait(either.Token).InPlace();
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            // If the caller canceled, throw with the caller's own token, so that it recognizes the exception. Otherwise the deadline has passed.
            cancellationToken.ThrowIfCancellationRequested();
        }
    }
}
