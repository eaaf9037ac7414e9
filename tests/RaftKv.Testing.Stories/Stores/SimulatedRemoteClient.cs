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
    private readonly ExternalClientScheduler _scheduler;

    /// <param name="workload">The workload that owns the members.</param>
    /// <param name="random">The source of the client's settings and faults.</param>
    /// <param name="isReliable">Whether the client has the default timeout, and connections without faults.</param>
    public SimulatedRemoteClient(KeyValueWorkload workload, SplittableRandom random, bool isReliable = false)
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
            RequestTimeout = isReliable
                ? new RaftKvClientOptions().RequestTimeout
                : TimeSpan.FromMilliseconds(random.Chance(0.4) ? 20 + random.Next(300) : 2100 + random.Next(2000)),
            LoggerFactory = workload.Cluster.Options.ApplicationFaults,
        };
        _scheduler = new ExternalClientScheduler(workload, random);
        Client = new RaftKvClient(
            options,
            (address, onClosed) => new SimulatedGrpcChannel(
                workload, _server, () => nodes[isBehindBalancer ? random.Next(nodes.Count) : address.Port - 1], random, onClosed)
            {
                IsReliable = isReliable,
            },
            _scheduler,
            Metrics);
    }

    public RaftKvClient Client { get; }

    public int ArmedTimerCount => _scheduler.ArmedTimerCount;

    /// <inheritdoc cref="SimulatedEtcdServer.UntrustedResponseCount"/>
    public long UntrustedResponseCount => _server.UntrustedResponseCount;
}
