using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>A message outside Raft by which members repair a damaged log. The set of subclasses is closed.</summary>
/// <param name="group">The group.</param>
public abstract class RepairNotice(GroupId group)
{
    /// <summary>The group.</summary>
    public GroupId Group { get; } = group;
}
