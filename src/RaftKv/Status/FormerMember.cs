using RaftKv.Raft;

namespace RaftKv;

/// <summary>A replica that was removed from the cluster automatically, and whose files may still hold erased data.</summary>
public sealed class FormerMember
{
    /// <summary>The member's ID. <see cref="NodeId.None"/> represents all members that left before the last 1,000.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>The member's last address, or null if it is unknown.</summary>
    public required string? Address { get; init; }

    /// <summary>Describes the member in a sentence.</summary>
    public override string ToString() => NodeId == NodeId.None
        ? "Further members have left the cluster earlier. Their IDs are no longer known, so the ID 0 represents them."
        : $"Member {NodeId}{(Address is null ? "" : $" at {Address}")} has left the cluster, and its files may hold the data.";
}
