using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>Calls the application's method again and again while a hold lasts, with a growing delay after each failure.</summary>
/// <param name="clock">The store's clock.</param>
/// <param name="pauseMax">The longest delay after a failure.</param>
/// <param name="healthyRunMin">A failure after a call of this duration is a new one, so the delay starts over.</param>
internal abstract class SupervisedLoop(TimeProvider clock, TimeSpan pauseMax, TimeSpan healthyRunMin)
{
    /// <summary>The shortest delay. Without it, a method that ends immediately would spin.</summary>
    public static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);

    /// <summary>A method need never return, so one that has run this long counts as working.</summary>
    public static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(30);

    private const int ReasonLengthMax = 500;

    private int _failureCount;

    /// <summary>What follows a call that has not failed.</summary>
    protected enum NextStep
    {
        /// <summary>The loop ends.</summary>
        Stop,

        /// <summary>The method has worked, and the call has already paused.</summary>
        Repeat,

        /// <summary>The method has worked, and is called again after <see cref="PauseMin"/>.</summary>
        RepeatAfterPause,

        /// <summary>The call was interrupted, which says nothing about the method. It is called again after <see cref="PauseMin"/>.</summary>
        RetryAfterPause,
    }

    /// <summary>Null unless the method is failing.</summary>
    public WorkFailure? Failure { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    protected TimeProvider Clock => clock;

    protected abstract bool IsHeld { get; }

    /// <summary>Returns when the method has ended for the last time.</summary>
    /// <param name="callerContext">The context in which the method runs.</param>
    public async Task RepeatAsync(ExecutionContext? callerContext)
    {
        while (IsHeld)
        {
            long startedAt = clock.GetTimestamp();
            TaskCompletionSource<CallResult> ended = new();
            Scheduler.FromTimeProvider(clock).Post(() => _ = InvokeAsync(callerContext, ended));
            if (Failure is not null && !(await InPlaceTask.WhenAny(ended.Task, InPlaceTask.Delay(RecoveryTime, clock)).InPlace()).Is(ended.Task))
                SetFailure(null);
            (NextStep next, Exception? thrown, string? reason) = await ended.Task.InPlace();
            if (next == NextStep.Stop)
                return;
            bool hasWorked = next != NextStep.RetryAfterPause;
            if (hasWorked || clock.GetElapsedTime(startedAt) >= healthyRunMin)
                _failureCount = 0;
            if (hasWorked)
                SetFailure(null);
            TimeSpan pause = thrown is null ? PauseMin : RecordFailure(thrown, reason!);
            if (next != NextStep.Repeat)
                await InPlaceTask.Delay(pause, clock).OrCanceled(GetPauseToken(hasFailed: thrown is not null)).WhenEnded().InPlace();
        }
    }

    /// <summary>Calls the method once, from the thread pool. An exception counts as the method's failure.</summary>
    protected abstract Task<NextStep> CallAsync();

    /// <summary>Returns the token that ends the pause after a call early.</summary>
    protected abstract CancellationToken GetPauseToken(bool hasFailed);

    /// <summary>Logs a failure.</summary>
    protected abstract void OnFailed(Exception failure, TimeSpan pause);

    protected virtual void OnFailureChanged()
    {
    }

    private async Task InvokeAsync(ExecutionContext? callerContext, TaskCompletionSource<CallResult> ended)
    {
        if (callerContext is not null)
            ExecutionContext.Restore(callerContext);
        CallResult result;
        try
        {
            result = new CallResult(await CallAsync().ConfigureAwait(false));
        }
        catch (Exception failure)
        {
            // An exception's message is the application's code too, so it is read here.
            result = new CallResult(NextStep.RetryAfterPause, failure, FailureText.Describe(failure, ReasonLengthMax));
        }
        ended.SetResult(result);
    }

    private TimeSpan RecordFailure(Exception thrown, string reason)
    {
        SetFailure(new WorkFailure(++_failureCount, reason));
        TimeSpan pause = Backoff.DelayAfterFailures(PauseMin, pauseMax, _failureCount);
        OnFailed(thrown, pause);
        return pause;
    }

    private void SetFailure(WorkFailure? failure)
    {
        if (failure == Failure)
            return;
        Failure = failure;
        OnFailureChanged();
    }

    private readonly record struct CallResult(NextStep Next, Exception? Thrown = null, string? Reason = null);
}

/// <summary>How often in a row a supervised method has thrown, and its last exception.</summary>
internal sealed record WorkFailure(int Count, string Reason);
