using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>A member of the cluster, as one node knows it.</summary>
public sealed class ClusterMember
{
    /// <summary>The member's ID.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>The member's role.</summary>
    public required MemberKind Kind { get; init; }

    /// <summary>The member's address, or null if none is recorded.</summary>
    public required EndPoint? Address { get; init; }

    /// <summary>Whether the member is the leader.</summary>
    public required bool IsLeader { get; init; }

    /// <summary>Whether the member has responded recently. Only the leader knows this; null on other members.</summary>
    public required bool? IsActive { get; init; }

    /// <summary>The last entry that is known to be durable on the member. Only the leader knows this; null on other members.</summary>
    public required LogIndex? Match { get; init; }

    /// <summary>
    /// The log formats that the member's build supports. A member knows its own, and the leader also knows those of connected members. Null
    /// otherwise.
    /// </summary>
    public LogFormatRange? Formats { get; init; }

    /// <summary>
    /// How many entries the member is behind the leader. Only the leader knows this, once the member has acknowledged an entry to it; null otherwise.
    /// </summary>
    public long? Lag { get; init; }
}
