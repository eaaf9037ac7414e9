using System.Globalization;
using System.Net;
using System.Runtime.ExceptionServices;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.Network;

namespace RaftKv.Testing.World;

/// <summary>
/// Runs complete members on one thread in virtual time, with the production runtime, log and state machines, on simulated disks and a simulated
/// network. The same seed and calls give the same <see cref="Trace"/>. Invariants are checked after every step.
/// </summary>
internal sealed class SimulatedCluster
{
    private readonly List<SimulatedNode> _nodes = [];
    private SortedList<NodeId, LogFormatRange> _supportedFormats = [];

    /// <summary>Makes a cluster and starts its members.</summary>
    public SimulatedCluster(SimulatedClusterOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        Options = options;
        Random = new SplittableRandom(options.Seed);
        Network = new SimulatedNetwork(Events, Random.Fork("network"), Trace, Node)
        {
            ElectionTimeout = TimeSpan.FromMicroseconds(options.TickMicros * new RaftOptions { Self = default }.ElectionTicks),
        };
        PeerDirectory = options.Peers is null ? null : new SimulatedPeerDirectory(this, options.Peers);
        foreach (NodeId id in Enumerable.Range(1, options.Members).Select(i => new NodeId(i)))
            _nodes.Add(new SimulatedNode(this, id, isInitialMember: true, ForkRandomFor(id)) { Zone = options.Peers?.ZoneOf(id) });
        foreach (SimulatedNode node in _nodes)
            node.Start();
    }

    /// <summary>How the cluster was set up.</summary>
    public SimulatedClusterOptions Options { get; }

    /// <summary>A generator for the test's own choices.</summary>
    public SplittableRandom Random { get; }

    /// <summary>The network between the members.</summary>
    public SimulatedNetwork Network { get; }

    /// <summary>The members, in ascending order of ID.</summary>
    public IReadOnlyList<SimulatedNode> Nodes => _nodes;

    /// <summary>A hash of everything that has happened.</summary>
    public TraceHash Trace { get; } = new();

    /// <summary>If set, receives a line for every change of a member's state.</summary>
    public Action<string>? TraceLine { get; set; }

    /// <summary>Virtual time since the start, in microseconds.</summary>
    public long NowMicros => Events.NowMicros;

    /// <summary>Commands that were applied by any member, in the order of the log, each once.</summary>
    public IReadOnlyList<byte[]> History => InvariantChecker.CommandPayloads;

    /// <summary>The member that leads in the latest term, or null.</summary>
    public SimulatedNode? Leader => _nodes.Where(node => node.Core?.Role == Role.Leader).MaxBy(node => node.Core!.Term);

    /// <summary>Called after a member's machine has applied a batch.</summary>
    internal Action<SimulatedNode>? OnBatchApplied { get; set; }

    /// <summary>Called when a member fails to install another member's snapshot.</summary>
    internal Action<SimulatedNode, NodeId, StorageException>? OnSnapshotRejected { get; set; }

    /// <summary>Called when a member cannot open its state machine's files, and has moved them out of the way for a rebuild.</summary>
    internal Action<SimulatedNode, StorageCorruptException>? OnStateQuarantined { get; set; }

    /// <summary>Called when a member's state is opened, replaced, or found to be diverged, damaged or disputed.</summary>
    internal Action<SimulatedNode, StateMachineEventKind>? OnStateEvent { get; set; }

    /// <summary>Called with each command that a member's application proposes, including its retries.</summary>
    internal Action<ReadOnlyMemory<byte>>? OnProposing { get; set; }

    /// <summary>Called when an operation of a feature has taken effect.</summary>
    internal Action<ExercisedFeature>? FeatureExercised { get; set; }

    internal ReadShortcutCounter ReadShortcuts { get; } = new();

    internal DurabilityReportChecker DurabilityReports { get; } = new();

    /// <summary>Called when a member stops with a fault.</summary>
    internal Action<SimulatedNode, RaftKvException>? OnFaulted { get; set; }

    /// <summary>The first violation that a check found inside the runtime. It is thrown at the end of the step.</summary>
    internal Exception? FirstViolation { get; set; }

    /// <summary>Whether the client of each group beside the main one makes its last write, even if the group was quiet.</summary>
    internal bool ShouldExtraGroupsFinish { get; set; }

    /// <summary>Called when a leader has decided an automatic membership change.</summary>
    internal Action? OnMembershipDecided { get; set; }

    /// <summary>The addresses of the replicas, or null without <see cref="SimulatedClusterOptions.Peers"/>.</summary>
    internal SimulatedPeerDirectory? PeerDirectory { get; }

    /// <summary>The checkers that have had something to judge in this run.</summary>
    internal HashSet<Type> ActiveCheckers => InvariantChecker.ActiveCheckers;

    internal VirtualTimeEventQueue Events { get; } = new();

    internal ClusterInvariantChecker InvariantChecker { get; } = new();

    /// <summary>A placeholder address for adding a member. The simulated network routes by member ID.</summary>
    public static EndPoint AddressOf(NodeId id) => new DnsEndPoint("node" + id, 7000);

    /// <summary>Starts one more node, with an empty disk, that waits to be added.</summary>
    /// <param name="formats">The log formats that the node supports. Default <see cref="SimulatedClusterOptions.Formats"/>.</param>
    /// <returns>The node, which has the next unused ID.</returns>
    public SimulatedNode AddNode(LogFormatRange? formats = null) => AddNodeInZone(formats, zone: null);

    /// <summary>Like <see cref="AddNode"/>. Without a zone, the node gets the next one of <see cref="PeersSettings.Zones"/>.</summary>
    internal SimulatedNode AddNodeInZone(LogFormatRange? formats, string? zone)
    {
        NodeId id = new(_nodes.Count + 1);
        SimulatedNode node = new(this, id, isInitialMember: false, ForkRandomFor(id))
        {
            Formats = formats ?? Options.Formats,
            Zone = zone ?? Options.Peers?.ZoneOf(id),
        };
        _nodes.Add(node);
        node.Start();
        return node;
    }

    /// <summary>Returns the member with the given ID.</summary>
    public SimulatedNode Node(NodeId id) => _nodes[(int)id.Value - 1];

    /// <summary>Runs the next event, and checks the invariants.</summary>
    /// <exception cref="SimulationException">An invariant was violated. The message includes the seed.</exception>
    public void Step()
    {
        try
        {
            if (!Events.RunNext())
                throw new SimulationException("The simulation cannot continue, because no events are scheduled.");
            if (FirstViolation is { } violation)
                ExceptionDispatchInfo.Throw(violation);
            InvariantChecker.CheckAfterStep(_nodes);
        }
        catch (Exception e)
        {
            throw new SimulationException($"Seed {Options.Seed}, {NowMicros} us: {e.Message}", e);
        }
    }

    /// <summary>Lets virtual time pass.</summary>
    /// <param name="micros">Microseconds.</param>
    public void Run(long micros)
    {
        bool hasTimeElapsed = false;
        Events.ScheduleAfter(micros, () => hasTimeElapsed = true);
        while (!hasTimeElapsed)
            Step();
    }

    /// <summary>Runs events until a condition is true.</summary>
    /// <param name="condition">The condition, which is evaluated after every step.</param>
    /// <param name="microsMax">The timeout, in microseconds of virtual time. Default one minute.</param>
    /// <exception cref="SimulationException">The condition did not become true in time, or an invariant was violated.</exception>
    public void RunUntil(Func<bool> condition, long microsMax = 60_000_000)
    {
        ArgumentNullException.ThrowIfNull(condition);
        long deadlineMicros = NowMicros + microsMax;
        while (!condition())
        {
            if (NowMicros > deadlineMicros)
                throw new SimulationException($"Seed {Options.Seed}: no progress within {microsMax} us of virtual time.");
            Step();
        }
    }

    /// <summary>Restores the network, and starts the members that are down.</summary>
    public void Heal()
    {
        Network.Heal();
        Network.Faults = NetworkFaults.None;
        foreach (SimulatedNode node in _nodes)
            node.Start();
    }

    /// <summary>Returns the node that a scenario's number refers to: the node with that ID, or the replica that has taken its place.</summary>
    internal SimulatedNode NodeOrSuccessor(long number)
    {
        SimulatedNode node = Node(new NodeId(number));
        while (node.Successor is { } successor)
            node = successor;
        return node;
    }

    private SplittableRandom ForkRandomFor(NodeId id) => Random.Fork($"node {id}");

    // Returns the same object until a member starts, stops or changes its formats.
    internal IReadOnlyDictionary<NodeId, LogFormatRange> GetFormatsOfRunningMembers()
    {
        bool hasChanged = false;
        foreach (SimulatedNode node in _nodes)
            hasChanged |= (_supportedFormats.TryGetValue(node.Id, out LogFormatRange cachedFormats) ? cachedFormats : null) != node.FormatsIfUp;
        if (hasChanged)
            _supportedFormats = new(_nodes.Where(node => node.IsUp).ToDictionary(node => node.Id, node => node.FormatsIfUp!.Value));
        return _supportedFormats;
    }

    internal void TraceEvent(NodeId member, string description, long number = 0)
    {
        TraceLine?.Invoke(string.Create(CultureInfo.InvariantCulture, $"{NowMicros,10} n{member} {description} {number}"));
        Trace.Add(NowMicros, member.Value, number);
        Trace.Add(description);
    }
}
