namespace RaftKv.Leases;

/// <summary>A request of a caller in this process. It is repeated until it has a response, or its deadline has passed.</summary>
/// <param name="id">The lease.</param>
/// <param name="isKeepAlive">Whether to renew it.</param>
/// <param name="deadline">Timestamp of the node's clock.</param>
/// <param name="taskOptions">Decides where the caller continues.</param>
/// <param name="retry">Called when the request must be sent again.</param>
internal sealed class LocalLeaseCall(
    long id, bool isKeepAlive, long deadline, TaskCreationOptions taskOptions, Action<LocalLeaseCall> retry) : LeaseCall(id, isKeepAlive)
{
    private readonly TaskCompletionSource<LeaderLeaseResponse> _responseSource = new(taskOptions);

    public Task<LeaderLeaseResponse> ResponseTask => _responseSource.Task;

    public long Deadline => deadline;

    public override bool IsFinished => _responseSource.Task.IsCompleted;

    public override void Complete(in LeaderLeaseResponse response)
    {
        if (response.Outcome == LeaseOutcome.Retry)
            retry(this);
        else
            _responseSource.TrySetResult(response);
    }

    public void Fail(Exception reason) => _responseSource.TrySetException(reason);
}
