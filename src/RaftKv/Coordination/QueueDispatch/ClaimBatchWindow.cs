namespace RaftKv.Coordination;

/// <summary>Delays a claim briefly while the handlers of the previous claim are about to return, so that they share one transaction.</summary>
/// <remarks>Only one claim is in flight. If it left with the first slot that returned, the other slots would wait for a whole commit.</remarks>
internal sealed class ClaimBatchWindow(TimeProvider timeProvider)
{
    // Waiting is worthwhile only if so many handlers in a row have returned at once.
    private const int QuickRunsMin = 8;

    private static readonly TimeSpan QuickRunTimeMax = TimeSpan.FromMilliseconds(0.5);

    // The claim must leave before the first completion goes alone.
    private static readonly TimeSpan Duration = 0.9 * OfferedCompletion.WaitMax;

    private long _quickRunCount;
    private ITimer? _timer;
    private volatile int _expectedConsumerCount;

    /// <summary>Records that a handler has returned. Only this method may be called outside the dispatcher's loop.</summary>
    public void RecordRun(TimeSpan runTime, bool offersCompletion)
    {
        if (offersCompletion && runTime <= QuickRunTimeMax)
            Interlocked.Increment(ref _quickRunCount);
        else
            Interlocked.Exchange(ref _quickRunCount, 0);
    }

    /// <summary>Called with the number of waiting consumers, just before some of them get their items.</summary>
    public void Open(int consumerCount) => _expectedConsumerCount = consumerCount;

    /// <summary>Whether the next claim should wait for further consumers. If so, the loop is woken when the time is up.</summary>
    public bool ShouldWait(int consumerCount, int readyItemCount, WakeSignal wakeSignal)
    {
        bool shouldWait = consumerCount > 0 && consumerCount < Math.Min(_expectedConsumerCount, readyItemCount)
            && Interlocked.Read(ref _quickRunCount) >= QuickRunsMin;
        if (shouldWait)
            _timer ??= timeProvider.CreateTimer(signal => Close((WakeSignal)signal!), wakeSignal, Duration, Timeout.InfiniteTimeSpan);
        else
            Interlocked.Exchange(ref _timer, null)?.Dispose();
        return shouldWait;
    }

    private void Close(WakeSignal wakeSignal)
    {
        _expectedConsumerCount = 0;
        wakeSignal.Set();
    }
}
