namespace RaftKv.Leases;

/// <summary>A request of a caller in this process. It is repeated until it has a response, or its deadline has passed.</summary>
/// <param name="leaseId">The lease.</param>
/// <param name="isKeepAlive">Whether to renew it.</param>
/// <param name="deadlineTimestamp">Timestamp of the node's clock.</param>
/// <param name="taskOptions">Decides where the caller continues.</param>
/// <param name="retry">Called when the request must be sent again.</param>
internal sealed class LocalLeaseCall(
    long leaseId, bool isKeepAlive, long deadlineTimestamp, TaskCreationOptions taskOptions, Action<LocalLeaseCall> retry)
        : LeaseCall(leaseId, isKeepAlive)
{
    private readonly TaskCompletionSource<LeaderLeaseResponse> _pendingResponse = new(taskOptions);

    public Task<LeaderLeaseResponse> ResponseTask => _pendingResponse.Task;

    public long DeadlineTimestamp => deadlineTimestamp;

    public override bool HasCallerStoppedWaiting => _pendingResponse.Task.IsCompleted;

    public override void Complete(in LeaderLeaseResponse response)
    {
        if (response.Outcome == LeaseRequestOutcome.Retry)
            retry(this);
        else
            _pendingResponse.TrySetResult(response);
    }

    public void Fail(Exception reason) => _pendingResponse.TrySetException(reason);
}
