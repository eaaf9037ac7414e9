using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>A message outside the log that carries the sender's view of a group's membership.</summary>
/// <param name="Group">The group.</param>
/// <param name="Index">The entry that carries the configuration.</param>
/// <param name="IsCommitted">Whether the sender knows that the configuration is committed.</param>
/// <param name="Configuration">The configuration.</param>
public sealed record MemberNotice(GroupId Group, LogIndex Index, bool IsCommitted, Configuration Configuration)
{
    /// <summary>
    /// Whether the sender has an empty log and objects to a bootstrap. It says so by stating its initial members as uncommitted.
    /// </summary>
    internal bool ObjectsToBootstrap => Index == LogIndex.Zero && !IsCommitted;

    /// <summary>
    /// Whether the sender has a committed configuration without the given node. False at any index if the sender knows no members, because its log is
    /// empty or was discarded.
    /// </summary>
    internal bool IsCommittedWithout(NodeId node) => IsCommitted && !Configuration.Voters.IsEmpty && !Configuration.IsMember(node);
}
