namespace RaftKv.Coordination;

/// <summary>Calls the application's method for one ownership, again and again, and then releases the ownership.</summary>
internal sealed class PartitionRun(PartitionContext context, PartitionOwnership ownership, Action onFailureChanged)
    : SupervisedLoop(context.Clock, pauseMax: TimeSpan.FromSeconds(30), healthyRunMin: RecoveryTime)
{
    private CancellationToken _stopping;

    public int Index => ownership.Index;

    public WaitQueueEntry Entry => ownership.WaitEntry;

    /// <summary>The failure that the owner's key shows to operators.</summary>
    public WorkFailure? StoredFailure { get; set; }

    protected override bool IsHeld => Entry.IsHeld;

    // A method that disposes of its ownership gets the partition again, and must not skip the pause that way.
    private bool IsReleasedByMethod => Entry.Lease.EndReason == HoldEndReason.Released;

    private bool IsTakenAway => !Entry.IsHeld && !IsReleasedByMethod;

    /// <summary>Returns when the method has ended for the last time, and the ownership is released. The task does not fail.</summary>
    public async Task<ReleaseOutcome> RunAsync(CancellationToken stopping)
    {
        _stopping = stopping;
        Entry.ObserveEnd(ownership.Name, (_, reason) => context.RecordEnd(Index, reason));
        using CancellationTokenRegistration registration = stopping.UnsafeRegister(static entry => ((WaitQueueEntry)entry!).NotifyStopping(), Entry);
        // After a loss, this process's previous call may still be ending. It cannot commit, so one that hangs is not awaited for long.
        if (context.LastCalls[Index] is { IsCompleted: false } previousCall)
        {
            await InPlaceTask.WhenAny(previousCall, InPlaceTask.Delay(context.Settings.TimeToLive, context.Clock).OrCanceled(Entry.EndedToken))
                .InPlace();
        }
        if (Entry.IsHeld)
            await (context.LastCalls[Index] = RepeatAsync(context.CallerContext)).InPlace();
        return await Entry.ReleaseAsync().InPlace();
    }

    protected override async Task<NextStep> CallAsync()
    {
        try
        {
            // A busy thread pool may get here after the ownership has ended.
            if (Entry.IsHeld)
                await context.Work(ownership, ownership.Lost).ConfigureAwait(false);
            return IsTakenAway ? NextStep.Stop : NextStep.RepeatAfterPause;
        }
        catch (Exception failure) when (IsTakenAway)
        {
            if (failure is not (OperationCanceledException or RaftKvException { Error: RaftKvError.LeaseNotFound }))
                PartitionLog.FailedAfterCancellation(context.Logger, Index, ownership.Name, failure);
            return NextStep.Stop;
        }
    }

    protected override CancellationToken GetPauseToken(bool hasFailed) => IsReleasedByMethod ? _stopping : Entry.EndedToken;

    protected override void OnFailed(Exception failure, TimeSpan pause)
    {
        context.RecordFailure();
        PartitionLog.Failed(context.Logger, Index, ownership.Name, pause, failure);
    }

    protected override void OnFailureChanged() => onFailureChanged();
}
