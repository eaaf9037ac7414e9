namespace RaftKv.Client.Administration;

/// <summary>An entry in the cluster's member list.</summary>
public sealed class ClusterMember
{
    /// <summary>The member's ID. etcd's tools show it in hexadecimal.</summary>
    public required ulong Id { get; init; }

    /// <summary>The member's name, or an empty string if it has never started.</summary>
    public required string Name { get; init; }

    /// <summary>The URLs at which the other members reach this member.</summary>
    public required IReadOnlyList<string> PeerUrls { get; init; }

    /// <summary>The URLs at which clients reach this member.</summary>
    public required IReadOnlyList<string> ClientUrls { get; init; }

    /// <summary>Whether the member is a learner, which does not vote.</summary>
    public required bool IsLearner { get; init; }
}
