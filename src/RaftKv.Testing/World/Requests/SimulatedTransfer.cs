using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>A leadership transfer in a simulated run. Read it between steps.</summary>
internal sealed class SimulatedTransfer : TransferInput
{
    internal SimulatedTransfer(NodeId? target)
        : base(target)
    {
    }

    /// <summary>Whether the transfer has ended. If its member crashed, it never ends.</summary>
    public bool IsOver => Leader is not null || Failure is not null;

    /// <summary>The new leader, or null until the transfer has succeeded.</summary>
    public NodeId? Leader { get; private set; }

    /// <summary>The failure, or null.</summary>
    public RaftKvException? Failure { get; private set; }

    /// <inheritdoc/>
    protected internal override void Succeed(NodeId leader) => Leader = leader;

    /// <inheritdoc/>
    protected internal override void Fail(RaftKvException reason) => Failure = reason;
}
