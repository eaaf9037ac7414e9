using System.ComponentModel;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>A node tells who belongs to the group.</summary>
/// <param name="from">The node.</param>
/// <param name="notice">What it tells.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MembersHeardInput(NodeId from, MemberNotice notice) : NodeInput
{
    /// <summary>The node.</summary>
    public NodeId From { get; } = from;

    /// <summary>What it tells.</summary>
    public MemberNotice Notice { get; } = notice;
}
