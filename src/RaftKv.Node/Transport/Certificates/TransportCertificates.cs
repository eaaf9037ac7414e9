using System.Security.Cryptography.X509Certificates;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>A member's certificate and the roots that it trusts. Do not dispose of the certificates while they are in use.</summary>
public sealed class TransportCertificates
{
    /// <summary>
    /// This member's certificate with its private key. It must allow client and server authentication, and contain <see cref="UriOf"/>.
    /// </summary>
    public required X509Certificate2 Certificate { get; init; }

    /// <summary>Intermediate certificates, which are sent with this member's.</summary>
    /// <value>Default empty.</value>
    public X509Certificate2Collection Intermediates { get; init; } = [];

    /// <summary>The roots or intermediates to which the other side's certificate must chain. The machine's root store is not used.</summary>
    public required X509Certificate2Collection TrustedRoots { get; init; }

    /// <summary>
    /// Whether a certificate without a member URI may act as any member. Use this for certificates from the cluster's own root that lack RaftKv's
    /// names, such as those of an etcd cluster.
    /// </summary>
    /// <value>Default false. A certificate that has member URIs is always limited to them.</value>
    public bool AcceptsUnnamed { get; init; }

    /// <summary>Returns the URI that a member's certificate must have among its subject alternative names.</summary>
    /// <param name="clusterId">The cluster's name.</param>
    /// <param name="member">The member's ID.</param>
    /// <returns><c>raftkv://cluster/id</c>, with the cluster's name URI-escaped.</returns>
    public static string UriOf(string clusterId, NodeId member) => $"{UriOfCluster(clusterId)}{member}";

    internal static bool HasMemberScheme(string uri) => uri.StartsWith("raftkv:", StringComparison.OrdinalIgnoreCase);

    internal static string UriOfCluster(string clusterId) => $"raftkv://{Uri.EscapeDataString(clusterId)}/";
}
