using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Discovery;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Workers;

/// <summary>Performs discovery's lookups and probes with DNS and real sockets.</summary>
/// <param name="options">The node's options.</param>
/// <param name="family">The only address family that this node listens on, or null for both.</param>
/// <param name="clock">The clock.</param>
/// <param name="probes">Sends the probes.</param>
/// <param name="stoppingToken">Cancelled when the node begins to stop.</param>
internal sealed class TcpDiscoveryNetwork(
    RaftNodeOptions options, AddressFamily? family, TimeProvider clock, DiscoveryProbeProtocol probes, CancellationToken stoppingToken)
    : IDiscoveryNetwork
{
    private readonly PeerResolver _resolver = new(options.PeerSource ?? options.ParsedPeers!, family, clock);

    // Probes and lookups block, so each runs on a thread that exits afterwards.
    private readonly WorkerPool _workerPool = new($"RaftKv {options.ClusterId}/{options.NodeId} discovery", PeerContactTable.AddressCountMax)
    {
        IdleThreadsMax = 0,
    };

    /// <exception cref="FormatException">The address is invalid.</exception>
    public static EndPoint ParseEndPoint(string address) =>
        MemberEndPoint.TryParse(address, out EndPoint? endPoint)
            ? endPoint
            : throw new FormatException($"'{address}' is not a valid member address.");

    public void StartLookup(Action<IReadOnlyList<string>, string> onCompleted) => _workerPool.Enqueue(() =>
    {
        (IReadOnlyList<string> addresses, string failure) = _resolver.LookUpPeerAddresses(stoppingToken);
        onCompleted(addresses, failure);
    });

    public void StartProbe(string address, PeerDiscoveryReport request, Action<PeerDiscoveryReport?, string> onCompleted) => _workerPool.Enqueue(() =>
    {
        (PeerDiscoveryReport? response, string localAddressOrFailure) = probes.Probe(ParseEndPoint(address), request, stoppingToken);
        onCompleted(response, localAddressOrFailure);
    });

    public void Stop() => _ = _workerPool.StopAsync();
}
