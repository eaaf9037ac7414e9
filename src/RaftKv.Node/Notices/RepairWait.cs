using RaftKv.Node.Driver;
using RaftKv.Raft;

namespace RaftKv.Node.Notices;

/// <summary>
/// Reports that the sender's log cannot be repaired. The sender stays out of Raft until the group has a leader without it, and is then readmitted.
/// </summary>
/// <param name="group">The group.</param>
internal sealed class RepairWait(GroupId group) : RepairNotice(group);
