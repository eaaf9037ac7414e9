using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>An awaitable leadership transfer.</summary>
internal sealed class AwaitableLeadershipTransfer(NodeId? target) : TransferInput(target)
{
    private readonly TaskCompletionSource<NodeId> _completion = new();

    public Task<NodeId> Task => _completion.Task;

    protected internal override void Succeed(NodeId leader) => _completion.SetResult(leader);

    protected internal override void Fail(RaftKvException reason) => _completion.SetException(reason);
}
