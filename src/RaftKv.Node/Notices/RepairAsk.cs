using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Notices;

/// <summary>A request for missing entries, sent by a member whose log is damaged.</summary>
/// <param name="group">The group.</param>
/// <param name="hole">The missing entries.</param>
internal sealed class RepairAsk(GroupId group, LogHole hole) : RepairNotice(group)
{
    /// <summary>The missing entries.</summary>
    public LogHole Hole { get; } = hole;
}
