using RaftKv.Node.Discovery;

namespace RaftKv.Node.Transport;

/// <summary>Responds to discovery probes. Called concurrently.</summary>
internal interface IDiscoveryProbeHandler
{
    /// <inheritdoc cref="PeerFinder.RespondToProbe"/>
    /// <returns>The response, or null while the node is not running.</returns>
    PeerDiscoveryReport? RespondToProbe(PeerDiscoveryReport request, string ownAddress);
}
