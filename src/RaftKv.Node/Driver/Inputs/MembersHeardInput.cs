using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>Another node has sent its view of the group's membership.</summary>
/// <param name="from">The sender.</param>
/// <param name="notice">The sender's configuration.</param>
internal sealed class MembersHeardInput(NodeId from, MemberNotice notice) : NodeInput
{
    /// <summary>The sender.</summary>
    public NodeId From { get; } = from;

    /// <summary>The sender's configuration.</summary>
    public MemberNotice Notice { get; } = notice;
}
