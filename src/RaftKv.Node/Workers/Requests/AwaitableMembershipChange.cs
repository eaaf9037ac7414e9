using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>An awaitable membership change.</summary>
internal sealed class AwaitableMembershipChange(MembershipChange change) : MembershipInput(change)
{
    private readonly TaskCompletionSource _completion = new();

    public Task Task => _completion.Task;

    protected internal override void Succeed() => _completion.SetResult();

    protected internal override void Fail(RaftKvException reason) => _completion.SetException(reason);

    /// <summary>Submits a membership change or a leadership transfer to the local driver.</summary>
    public static Task RunAsync(MembershipChange change, RaftStatus status, Action<RequestInput> postRequest)
    {
        if (change.IsLeadershipTransfer)
            return status.Role == Role.Leader && status.Self == change.Node ? Task.CompletedTask : TransferLeadershipAsync(change.Node, postRequest);
        AwaitableMembershipChange request = new(change);
        postRequest(request);
        return request.Task;
    }

    private static async Task TransferLeadershipAsync(NodeId target, Action<RequestInput> postRequest)
    {
        AwaitableLeadershipTransfer transfer = new(target);
        postRequest(transfer);
        NodeId leader = await transfer.Task.InPlace();
        if (leader != target)
        {
            throw new RaftKvException(
                $"Member {leader} was elected instead of the requested member.", WriteOutcome.NotApplied, leader) { Error = RaftKvError.NotLeader };
        }
    }
}
