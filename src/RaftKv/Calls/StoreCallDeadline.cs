using System.Runtime.CompilerServices;
using RaftKv.Node;

namespace RaftKv.Calls;

/// <summary>The deadline that all steps of one call share. The default value limits nothing.</summary>
/// <remarks>
/// Each step already ends within one request timeout of its own start. Only a step that starts late needs a timer, so ordinary calls allocate none.
/// A step that outlasts the deadline continues in the background until its own timeout.
/// </remarks>
internal readonly struct StoreCallDeadline(CallTimeout? timeout, long startTimestamp)
{
    // A step that starts within this share of the timeout relies on its own timeout.
    private const double NegligibleElapsedFraction = 0.02;

    /// <summary>The time until the deadline. It is negative afterward.</summary>
    public TimeSpan RemainingTime => timeout is null ? TimeSpan.MaxValue : timeout.Duration - timeout.TimeProvider.GetElapsedTime(startTimestamp);

    public bool HasPassed => RemainingTime <= TimeSpan.Zero;

    private TimeSpan TimeLeft => TimeSpan.FromTicks(Math.Max(0, RemainingTime.Ticks));

    private bool IsElapsedTimeNegligible =>
        timeout is null || timeout.TimeProvider.GetElapsedTime(startTimestamp) < timeout.Duration * NegligibleElapsedFraction;

    /// <summary>Waits for a step that changes nothing for the caller, at most until the deadline.</summary>
    public ValueTask WithDeadline(ValueTask stepTask) =>
        stepTask.IsCompleted || IsElapsedTimeNegligible ? stepTask : WaitAsync(stepTask.AsTaskInPlace(), WriteOutcome.NotApplied);

    /// <summary>Waits for a step, at most until the deadline.</summary>
    /// <param name="stepTask">The step.</param>
    /// <param name="outcomeOnTimeout">The call's outcome if the deadline passes first.</param>
    public ValueTask<T> WithDeadline<T>(ValueTask<T> stepTask, WriteOutcome outcomeOnTimeout) =>
        stepTask.IsCompleted || IsElapsedTimeNegligible ? stepTask : WaitForResultAsync(stepTask.AsTaskInPlace(), outcomeOnTimeout);

    /// <inheritdoc cref="WithDeadline{T}(ValueTask{T}, WriteOutcome)"/>
    public ValueTask<T> WithDeadline<T>(Task<T> stepTask, WriteOutcome outcomeOnTimeout) =>
        stepTask.IsCompleted || IsElapsedTimeNegligible ? new(stepTask) : WaitForResultAsync(stepTask, outcomeOnTimeout);

    /// <summary>Proposes a command, and waits for its result at most until the deadline. The payload must stay valid until then.</summary>
    public ValueTask<CommandResult> ProposeAsync(IRaftNode node, ReadOnlyMemory<byte> payload, CancellationToken cancellationToken) =>
        IsElapsedTimeNegligible ? node.ProposeAsync(payload, cancellationToken) : ProposeWithDeadlineAsync(node, payload, cancellationToken);

    // An abandoned proposal has an unknown outcome. Waiting for a leader first keeps the outcome NotApplied if there is none.
    private async ValueTask<CommandResult> ProposeWithDeadlineAsync(IRaftNode node, ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        if (node is { Leader: null, HasStopped: false })
            await WaitAsync(node.WaitForLeaderAsync(cancellationToken), WriteOutcome.NotApplied).InPlace();
        if (HasPassed)
            throw timeout!.CreateTimeoutError(WriteOutcome.NotApplied);
        return await WithDeadline(node.ProposeAsync(payload, cancellationToken), WriteOutcome.Unknown).InPlace();
    }

    // Under overload, every call with several steps passes here, so this is one pooled method.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<T> WaitForResultAsync<T>(Task<T> stepTask, WriteOutcome outcomeOnTimeout)
    {
        try
        {
            return await stepTask.OrTimedOut(TimeLeft, timeout!.TimeProvider).InPlace();
        }
        catch (TimeoutException) when (stepTask.Exception?.InnerException is not TimeoutException)
        {
            throw Abandon(stepTask, outcomeOnTimeout);
        }
    }

    private async ValueTask WaitAsync(Task stepTask, WriteOutcome outcomeOnTimeout)
    {
        try
        {
            await stepTask.OrTimedOut(TimeLeft, timeout!.TimeProvider).InPlace();
        }
        catch (TimeoutException)
        {
            throw Abandon(stepTask, outcomeOnTimeout);
        }
    }

    private RaftKvException Abandon(Task stepTask, WriteOutcome outcome)
    {
        // Observe the step's failure, so that it raises no UnobservedTaskException.
        _ = stepTask.ContinueWith(static task => task.Exception, default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return timeout!.CreateTimeoutError(outcome);
    }
}
