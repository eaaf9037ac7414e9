namespace RaftKv.Coordination;

/// <summary>One caller's place in a <see cref="WaiterConcurrencyLimiter"/>, whose lock guards the state.</summary>
internal sealed class WaiterPermit(WaiterConcurrencyLimiter limiter, WaiterPermitQueue ownQueue) : IDisposable
{
    public WaiterPermitQueue Queue => ownQueue;

    /// <summary>Whether the caller must write its key after all earlier callers, and before all later ones.</summary>
    public bool IsExclusive { get; init; }

    /// <summary>
    /// Whether the caller writes its key together with others only if a slot is free for each. Concurrent writes pass a decorator in any order.
    /// </summary>
    public bool NeedsSlot { get; init; }

    public WaiterPermitState State { get; set; }

    public LinkedListNode<WaiterPermit>? QueueNode { get; set; }

    /// <summary>Completes when the caller is admitted or refused. Null if it was admitted on arrival.</summary>
    public TaskCompletionSource? Decided { get; set; }

    public RaftKvException? OutageError { get; set; }

    /// <summary>Waits until the caller may write its key.</summary>
    /// <returns>False if the timeout has passed and an earlier caller is blocked, which means that this caller would be blocked too.</returns>
    /// <exception cref="RaftKvException">An earlier caller found the cluster unavailable.</exception>
    public ValueTask<bool> WaitAsync(WaitDeadline deadline, CancellationToken cancellationToken) =>
        Decided is null ? new(true) : WaitInQueueAsync(Decided.Task, deadline, cancellationToken);

    public void MarkKeyWritten(long revision, long freeSlots) =>
        limiter.Update(this, (freeSlots, revision), static (queue, permit, slots) => queue.MarkKeyWritten(permit, slots));

    public void MarkBlocked() => SetState(WaiterPermitState.Blocked);

    /// <summary>Fails all queued callers. Otherwise each would wait for a request timeout of its own, one after another.</summary>
    public void FailQueuedCallers(RaftKvException outage) =>
        limiter.Update(this, outage, static (queue, permit, outage) => queue.FailQueuedCallers(permit, outage));

    public void Dispose()
    {
        SetState(WaiterPermitState.Ended);
        limiter.LeaveRouter(Queue.Id.Name);
    }

    private void SetState(WaiterPermitState state) => limiter.Update(this, state, static (queue, permit, state) => queue.SetState(permit, state));

    private async ValueTask<bool> WaitInQueueAsync(Task decided, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        while (!decided.IsCompleted && !deadline.IsExpired)
            await deadline.WaitAsync(token => new ValueTask(decided.OrCanceled(token)), cancellationToken).InPlace();
        if (!decided.IsCompleted)
        {
            limiter.Update(this, argument: 0, static (queue, permit, _) => queue.MarkTimedOut(permit));
            await decided.OrCanceled(cancellationToken).InPlace();
        }
        return OutageError is null
            ? State != WaiterPermitState.Ended
            : throw new RaftKvException(
                $"This call for '{Queue.Id.Name}' was not sent, because the call queued ahead of it found the cluster unavailable. "
                + $"{OutageError.Message}",
                WriteOutcome.NotApplied, inner: OutageError)
            { Error = OutageError.Error };
    }
}
