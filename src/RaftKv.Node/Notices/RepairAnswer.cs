using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Notices;

/// <summary>The response to a <see cref="RepairAsk"/>.</summary>
/// <param name="group">The group.</param>
/// <param name="hole">The requested range.</param>
/// <param name="entries">A prefix of the requested entries, or none if the sender does not have them.</param>
internal sealed class RepairAnswer(GroupId group, LogHole hole, ReadOnlyMemory<Entry> entries) : RepairNotice(group)
{
    /// <summary>The requested range.</summary>
    public LogHole Hole { get; } = hole;

    /// <summary>A prefix of the requested entries, or none if the sender does not have them.</summary>
    public ReadOnlyMemory<Entry> Entries { get; } = entries;
}
