using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>Another member has sent a log repair message.</summary>
/// <param name="from">The sender.</param>
/// <param name="notice">The message.</param>
internal sealed class RepairHeardInput(NodeId from, RepairNotice notice) : NodeInput
{
    /// <summary>The sender.</summary>
    public NodeId From { get; } = from;

    /// <summary>The message.</summary>
    public RepairNotice Notice { get; } = notice;
}
