using RaftKv.Node.Driver;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Workers;

/// <summary>The parts of a running node that discovery works with.</summary>
/// <param name="Group">Its one group.</param>
/// <param name="Transport">Its connections.</param>
/// <param name="Disk">Tells its disk identity.</param>
/// <param name="HasCommittedIdentity">Tells whether its group's identity is known to be committed.</param>
/// <param name="Post">Takes an input to its driver.</param>
/// <param name="Stopping">Cancelled when it begins to stop.</param>
internal sealed record DiscoveredNode(
    ICarriedGroup Group, TcpTransport Transport, Func<long> Disk, Func<bool> HasCommittedIdentity, Action<NodeInput> Post,
    CancellationToken Stopping);
