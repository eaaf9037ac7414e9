using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The result of forcing a new cluster with <see cref="ClusterRecovery"/>.</summary>
public sealed class ForcedCluster
{
    /// <summary>The cluster that the directory belonged to.</summary>
    public required string OldClusterId { get; init; }

    /// <summary>The cluster that it belongs to now.</summary>
    public required string NewClusterId { get; init; }

    /// <summary>The member's ID, which is unchanged.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>
    /// The groups in which the member is now the only voter, in ascending order. Empty if an interrupted call had already done the work.
    /// </summary>
    public required IReadOnlyList<ForcedGroup> Groups { get; init; }

    /// <summary>
    /// The groups that cannot continue here, in ascending order. The member does not belong to them, is a witness, or has no log of them.
    /// </summary>
    public required IReadOnlyList<GroupId> GroupsLeft { get; init; }

    /// <summary>The groups that were treated as key-value stores.</summary>
    internal IReadOnlyList<GroupId> GroupsWithRaisedRevision { get; init; } = [];
}
