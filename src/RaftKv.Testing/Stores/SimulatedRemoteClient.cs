using System.Diagnostics.CodeAnalysis;
using RaftKv.Client;
using RaftKv.Client.Telemetry;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>A real <see cref="RaftKvClient"/> in virtual time, with a <see cref="SimulatedGrpcChannel"/> to each member or to a balancer.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The client holds only simulated resources, which end with the run.")]
internal sealed class SimulatedRemoteClient
{
    // A meter stays registered until it is disposed of, so the clients of all runs share one.
    private static readonly ClientMetrics Metrics = new();

    private readonly SimulatedEtcdServer _server;

    public SimulatedRemoteClient(KeyValueWorkload workload, SplittableRandom random)
    {
        // Without sessions, as with etcd, the client must never repeat a write that may have arrived.
        _server = new SimulatedEtcdServer(workload, supportsSessions: random.Chance(0.65));
        IReadOnlyList<SimulatedNode> nodes = workload.Cluster.Nodes;
        bool isBehindBalancer = random.Chance(0.3);
        RaftKvClientOptions options = new()
        {
            EndPoints = isBehindBalancer
                ? "balancer:1"
                : string.Join(',', nodes.Select((_, index) => FormattableString.Invariant($"member:{index + 1}"))),
            // A short timeout can expire after any attempt. A long one outlasts the members' timeout, so the client sees their errors.
            RequestTimeout = TimeSpan.FromMilliseconds(random.Chance(0.4) ? 20 + random.Next(300) : 2100 + random.Next(2000)),
            LoggerFactory = workload.Cluster.Options.ApplicationFaults,
        };
        Client = new RaftKvClient(
            options,
            (address, onClosed) => new SimulatedGrpcChannel(
                workload, _server, () => nodes[isBehindBalancer ? random.Next(nodes.Count) : address.Port - 1], random, onClosed),
            new ExternalClientScheduler(workload, random),
            Metrics);
    }

    public RaftKvClient Client { get; }

    /// <inheritdoc cref="SimulatedEtcdServer.UntrustedResponseCount"/>
    public long UntrustedResponseCount => _server.UntrustedResponseCount;
}
