namespace RaftKv.Coordination;

/// <summary>Delays a claim briefly while the handlers of the previous claim are about to return, so that they share one transaction.</summary>
/// <remarks>Only one claim is in flight. If it left with the first slot that returned, the other slots would wait for a whole commit.</remarks>
internal sealed class ClaimBatchWindow(TimeProvider timeProvider)
{
    // Waiting is worthwhile only if so many handlers in a row have returned at once.
    private const int QuickRunsMin = 8;

    private static readonly TimeSpan QuickRunTimeMax = TimeSpan.FromMilliseconds(0.5);

    // The loop's timer adds a millisecond, so the claim still leaves within OfferedCompletion.WaitMax.
    private static readonly TimeSpan Duration = TimeSpan.FromMilliseconds(0.9);

    private long _quickRunCount;
    private long _openedAt;
    private int _expectedConsumerCount;

    /// <summary>Records that a handler has returned. Only this method may be called outside the dispatcher's loop.</summary>
    public void RecordRun(TimeSpan runTime, bool offersCompletion)
    {
        if (offersCompletion && runTime <= QuickRunTimeMax)
            Interlocked.Increment(ref _quickRunCount);
        else
            Interlocked.Exchange(ref _quickRunCount, 0);
    }

    /// <summary>Called with the number of waiting consumers, just before some of them get their items.</summary>
    public void Open(int consumerCount)
    {
        _openedAt = timeProvider.GetTimestamp();
        _expectedConsumerCount = consumerCount;
    }

    /// <summary>Returns how long the next claim should still wait for further consumers, or null.</summary>
    public TimeSpan? FindRemainingTime(int consumerCount, int readyItemCount) =>
        consumerCount > 0 && consumerCount < Math.Min(_expectedConsumerCount, readyItemCount) && Interlocked.Read(ref _quickRunCount) >= QuickRunsMin
            && Duration - timeProvider.GetElapsedTime(_openedAt) is { Ticks: > 0 } remainingTime
            ? remainingTime
            : null;
}
