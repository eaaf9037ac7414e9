using RaftKv.Node;

namespace RaftKv.Operations;

/// <summary>An entry in the member list.</summary>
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

    internal static MemberEntry Of(ClusterMember member) => new()
    {
        Member = member.NodeId.Value,
        Kind = member.Kind,
        Address = member.Address is { } address ? MemberEndPoint.Format(address) : null,
        Lag = member.Lag,
    };
}
