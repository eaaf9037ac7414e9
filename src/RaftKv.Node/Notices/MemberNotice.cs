using System.ComponentModel;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>What one node tells another about who belongs to a group, outside of the log.</summary>
/// <param name="Group">The group.</param>
/// <param name="Index">The entry that carries the configuration.</param>
/// <param name="IsCommitted">Whether the teller knows that it is committed.</param>
/// <param name="Configuration">The configuration.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record MemberNotice(GroupId Group, LogIndex Index, bool IsCommitted, Configuration Configuration);
