using RaftKv.Node;

namespace RaftKv.Operations;

/// <summary>One line of a member's list of members.</summary>
public sealed record MemberEntry
{
    /// <inheritdoc cref="ClusterMember.NodeId"/>
    public required long Member { get; init; }

    /// <inheritdoc cref="ClusterMember.Kind"/>
    public required MemberKind Kind { get; init; }

    /// <inheritdoc cref="ClusterMember.Address"/>
    public string? Address { get; init; }

    /// <inheritdoc cref="ClusterMember.Lag"/>
    public long? Lag { get; init; }
}
