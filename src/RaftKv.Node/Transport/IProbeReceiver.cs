using RaftKv.Node.Discovery;

namespace RaftKv.Node.Transport;

/// <summary>Responds to discovery probes. Called concurrently.</summary>
internal interface IProbeReceiver
{
    /// <inheritdoc cref="PeerFinder.Answer"/>
    /// <returns>The response, or null while the node is not running.</returns>
    PeerReport? Answer(PeerReport question, string own);
}
