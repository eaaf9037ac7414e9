using System.Net;
using RaftKv.Etcd;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Cli.Settings;

/// <summary>A member's identity, which is fixed at its first start. As in etcd, the bootstrap flags are ignored afterwards.</summary>
/// <param name="StoreName">The cluster's name in the store. It changes with each force-new-cluster.</param>
/// <param name="NodeId">The member's node ID.</param>
/// <param name="Joined">Whether the member was added to an existing cluster.</param>
/// <param name="Founders">The initial members' addresses, by node ID. Empty for a member that joined.</param>
internal sealed record MemberIdentity(string StoreName, long NodeId, bool Joined, Dictionary<long, string> Founders)
{
    /// <summary>The cluster's new name while a force-new-cluster is in progress, otherwise null.</summary>
    public string? NextStoreName { get; init; }

    /// <summary>
    /// The initial members' peer URLs, by etcd ID. They are used until the cluster has recorded its members. Null for a member that did not bootstrap
    /// the cluster, and in files without this field.
    /// </summary>
    public Dictionary<ulong, string[]>? FounderUrls { get; init; }

    /// <summary>Returns the initial members for the etcd API. Without <c>FounderUrls</c>, IDs and URLs are derived from <c>Founders</c>.</summary>
    public EtcdMember[] GetInitialMembers() => FounderUrls is null
        ? [.. Founders.Select(initialMember => new EtcdMember { Id = (ulong)initialMember.Key, PeerUrls = [$"http://{initialMember.Value}"] })]
        : [.. FounderUrls.Select(initialMember => new EtcdMember { Id = initialMember.Key, PeerUrls = initialMember.Value })];

    /// <summary>Returns the initial members for the store's options.</summary>
    public Dictionary<NodeId, EndPoint> GetInitialAddresses() => Founders.ToDictionary(
        initialMember => new NodeId(initialMember.Key),
        initialMember => MemberEndPoint.TryParse(initialMember.Value, out EndPoint? address)
            ? address
            : throw new IOException($"{MemberIdentityFile.Name} holds no address for member {initialMember.Key}"));
}
