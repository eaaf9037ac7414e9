namespace RaftKv.Leases;

/// <summary>A request of a caller in this process. It is repeated until it has a response, or its deadline has passed.</summary>
/// <param name="request">What the leader is asked.</param>
/// <param name="deadlineTimestamp">Timestamp of the node's clock.</param>
/// <param name="taskOptions">Decides where the caller continues.</param>
/// <param name="router">Repeats and counts the request.</param>
internal sealed class LocalLeaseCall(LeaseRequest request, long deadlineTimestamp, TaskCreationOptions taskOptions, LeaseRequestRouter router)
    : LeaseCall(request)
{
    private readonly TaskCompletionSource<LeaderLeaseResponse> _pendingResponse = new(taskOptions);

    public Task<LeaderLeaseResponse> ResponseTask => _pendingResponse.Task;

    public long DeadlineTimestamp => deadlineTimestamp;

    public bool IsForHold { get; } = HoldRenewalScope.IsActive;

    public override bool HasCallerStoppedWaiting => _pendingResponse.Task.IsCompleted;

    public override void Complete(in LeaderLeaseResponse response)
    {
        if (response.Outcome == LeaseRequestOutcome.Retry)
            router.ScheduleRetry(this);
        else if (_pendingResponse.TrySetResult(response))
            router.OnCallEnded();
    }

    public void Fail(Exception reason)
    {
        if (_pendingResponse.TrySetException(reason))
            router.OnCallEnded();
    }
}
