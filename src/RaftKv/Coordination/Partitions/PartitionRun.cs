using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>Calls the application's method for one ownership, again and again, and then releases the ownership.</summary>
internal sealed class PartitionRun(PartitionContext context, PartitionOwnership ownership, Action onFailureChanged)
{
    private const int ReasonLengthMax = 500;

    // Without a pause, a method that returns immediately would spin.
    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    // A method need never return, so one that has run this long counts as working.
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(30);

    public int Index => ownership.Index;

    public WaitQueueEntry Entry => ownership.WaitEntry;

    /// <summary>Null unless the method is failing.</summary>
    public PartitionFailure? Failure { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>The failure that the owner's key shows to operators.</summary>
    public PartitionFailure? StoredFailure { get; set; }

    /// <summary>Returns when the method has ended for the last time, and the ownership is released. The task does not fail.</summary>
    public async Task<ReleaseOutcome> RunAsync(CancellationToken stopping)
    {
        Entry.ObserveEnd(ownership.Name, (_, reason) => context.RecordEnd(Index, reason));
        using CancellationTokenRegistration registration = stopping.UnsafeRegister(static entry => ((WaitQueueEntry)entry!).NotifyStopping(), Entry);
        // After a loss, this process's previous call may still be ending. It cannot commit, so one that hangs is not awaited for long.
        if (context.LastCalls[Index] is { IsCompleted: false } previousCall)
        {
            await InPlaceTask.WhenAny(previousCall, InPlaceTask.Delay(context.Settings.TimeToLive, context.Clock).OrCanceled(Entry.EndedToken))
                .InPlace();
        }
        while (Entry.IsHeld)
            await (context.LastCalls[Index] = CallAndPauseAsync(stopping)).InPlace();
        return await Entry.ReleaseAsync().InPlace();
    }

    private async Task CallAndPauseAsync(CancellationToken stopping)
    {
        Task<(Exception? Thrown, string? Reason)> call = StartCall();
        if (Failure is not null && !(await InPlaceTask.WhenAny(call, InPlaceTask.Delay(RecoveryTime, context.Clock)).InPlace()).Is(call))
            SetFailure(null);
        (Exception? thrown, string? reason) = await call.InPlace();
        // A method that disposes of its ownership gets the partition again, and must not skip the pause that way.
        bool isReleasedByMethod = Entry.Lease.EndReason == HoldEndReason.Released;
        if (!Entry.IsHeld && !isReleasedByMethod)
        {
            if (thrown is not (null or OperationCanceledException or RaftKvException { Error: RaftKvError.LeaseNotFound }))
                PartitionLog.FailedAfterCancellation(context.Logger, Index, ownership.Name, thrown);
            return;
        }
        SetFailure(reason is null ? null : new PartitionFailure((Failure?.Count ?? 0) + 1, reason));
        TimeSpan pause = Backoff.DelayAfterFailures(PauseMin, PauseMax, Failure?.Count ?? 1);
        if (thrown is not null)
        {
            context.RecordFailure();
            PartitionLog.Failed(context.Logger, Index, ownership.Name, pause, thrown);
        }
        await InPlaceTask.Delay(pause, context.Clock).OrCanceled(isReleasedByMethod ? stopping : Entry.EndedToken).WhenEnded().InPlace();
    }

    private Task<(Exception? Thrown, string? Reason)> StartCall()
    {
        TaskCompletionSource<(Exception?, string?)> ended = new();
        Scheduler.FromTimeProvider(context.Clock).Post(() => _ = InvokeAsync(ended));
        return ended.Task;
    }

    private async Task InvokeAsync(TaskCompletionSource<(Exception?, string?)> ended)
    {
        if (context.CallerContext is { } callerContext)
            ExecutionContext.Restore(callerContext);
        Exception? thrown = null;
        try
        {
            // A busy thread pool may get here after the ownership has ended.
            if (Entry.IsHeld)
                await context.Work(ownership, ownership.Lost).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            thrown = failure;
        }
        ended.SetResult((thrown, thrown is null ? null : FailureText.Describe(thrown, ReasonLengthMax)));
    }

    private void SetFailure(PartitionFailure? failure)
    {
        if (failure == Failure)
            return;
        Failure = failure;
        onFailureChanged();
    }
}
