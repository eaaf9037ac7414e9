using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>A request to transfer leadership.</summary>
/// <param name="target">The intended leader, or null for the member with the most up-to-date log.</param>
internal abstract class TransferInput(NodeId? target) : RequestInput
{
    /// <summary>The intended leader, or null for the member with the most up-to-date log.</summary>
    public NodeId? Target { get; } = target;

    /// <summary>Called once, on the driver's thread, when another member leads. Must not call back into the driver.</summary>
    /// <param name="leader">The new leader. If the election was contested, it may not be the target.</param>
    protected internal abstract void Succeed(NodeId leader);
}
