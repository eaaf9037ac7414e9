using RaftKv.Raft;

namespace RaftKv.Etcd;

/// <summary>An initial member of the cluster, as clients see it.</summary>
public sealed class EtcdMember
{
    /// <summary>The member's etcd ID, which is derived as in etcd.</summary>
    public required ulong Id { get; init; }

    /// <summary>The member's ID in the store, which is derived from <see cref="Id"/>.</summary>
    public NodeId NodeId => EtcdIds.Node(Id);

    /// <summary>The URLs at which the other members reach this member.</summary>
    public IReadOnlyList<string> PeerUrls { get; init; } = [];
}
