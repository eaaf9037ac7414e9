using System.Net;

namespace RaftKv.Node;

/// <summary>Discovers an application's replicas from a source other than DNS, such as a service registry or a cloud API.</summary>
/// <remarks>
/// The result may be stale or partial at times. It must include replicas that are not ready yet: empty replicas that never discover each other, or an
/// existing cluster, bootstrap separate clusters.
/// </remarks>
public interface IPeerSource
{
    /// <summary>Finds the replicas. Called about twice a second while no leader is known, and every two seconds on the leader.</summary>
    /// <param name="cancellationToken">Cancelled when the call takes more than five seconds, or the node stops.</param>
    /// <returns>
    /// The address of each replica, including this one. A <see cref="DnsEndPoint"/> represents all addresses of its name. No cluster is bootstrapped
    /// while the result is empty or the call throws.
    /// </returns>
    Task<IReadOnlyList<EndPoint>> FindAsync(CancellationToken cancellationToken);
}
