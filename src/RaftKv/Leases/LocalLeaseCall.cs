namespace RaftKv.Leases;

/// <summary>A request of a caller in this process. It is repeated until it has a response, or its deadline has passed.</summary>
/// <param name="id">The lease.</param>
/// <param name="keepsAlive">Whether to renew it.</param>
/// <param name="deadline">Timestamp of the node's clock.</param>
/// <param name="waiting">Decides where the caller continues.</param>
/// <param name="askAgain">Called when the request must be sent again.</param>
internal sealed class LocalLeaseCall(
    long id, bool keepsAlive, long deadline, TaskCreationOptions waiting, Action<LocalLeaseCall> askAgain) : LeaseCall(id, keepsAlive)
{
    private readonly TaskCompletionSource<LeaseAnswer> _answer = new(waiting);

    public Task<LeaseAnswer> Answer => _answer.Task;

    public long Deadline => deadline;

    public override bool IsOver => _answer.Task.IsCompleted;

    public override void End(in LeaseAnswer answer)
    {
        if (answer.Verdict == LeaseVerdict.AskAgain)
            askAgain(this);
        else
            _answer.TrySetResult(answer);
    }

    public void Fail(Exception reason) => _answer.TrySetException(reason);
}
