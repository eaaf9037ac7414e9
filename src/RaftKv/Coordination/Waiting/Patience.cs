namespace RaftKv.Coordination;

/// <summary>How long somebody waits for others, from now on. What is asked of the store has its own deadlines.</summary>
internal sealed class Patience(TimeProvider time, TimeSpan timeout)
{
    // A timer cannot be set for much longer.
    private static readonly TimeSpan TimerMax = TimeSpan.FromDays(1);

    private readonly long _start = time.GetTimestamp();

    public TimeSpan Timeout => timeout;

    public bool IsOver => Left <= TimeSpan.Zero;

    private TimeSpan Left => timeout == System.Threading.Timeout.InfiniteTimeSpan ? TimerMax : timeout - time.GetElapsedTime(_start);

    /// <summary>Waits for a change, as <see cref="Changes.NextAsync"/> does, but no longer than is left. The caller looks what happened.</summary>
    public ValueTask UntilChangedAsync(IKeyValueStore store, KeyRange keys, long seen, bool onlyDeletes, CancellationToken cancellationToken) =>
        UntilAsync(cancel => Changes.NextAsync(store, keys, seen, onlyDeletes, cancel), cancellationToken);

    /// <summary>Waits until a place of this process has gone, but no longer than is left.</summary>
    /// <returns>Whether nobody is left who came before it, either.</returns>
    public async ValueTask<bool> UntilGoneAsync(Place place, CancellationToken cancellationToken)
    {
        await UntilAsync(cancel => new ValueTask(place.Gone.WaitAsync(cancel)), cancellationToken).InPlace();
        return place.Gone.IsCompleted && await place.Gone.InPlace();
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
        catch (OperationCanceledException) when (late.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            // The time is up.
        }
    }
}
