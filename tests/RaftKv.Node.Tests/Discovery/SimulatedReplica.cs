using RaftKv.Machine;
using RaftKv.Node.Discovery;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>One run of a simulated member, with the production <see cref="PeerFinder"/>.</summary>
internal sealed class SimulatedReplica : IPeerFinderHost
{
    private readonly PeersWorld _world;
    private SimulatedMembership? _change;
    private RaftStatus? _status;

    public SimulatedReplica(PeersWorld world, SimulatedNode node, string address)
    {
        (_world, Node, Address) = (world, node, address);
        Store = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions());
        PeerFinderOptions options = new()
        {
            Self = node.Id,
            ProcessRunId = (long)world.Random.NextUInt64(),
            InitialVoterCount = PeersWorld.Voters,
            MayBootstrap = true,
            ConfiguredPeerCount = world.ListedPeers,
            Zone = world.Cluster.Options.ZoneOf!(node.Id),
            PodOrdinal = world.Cluster.Options.PodOrdinalOf!(node.Id),
            SupportedFormats = node.Formats,
            BootstrapsWithNewestFormat = true,
            StoredProposalBinding = BootstrapProposalFile.Read(node.Disk.Root),
        };
        Finder = new PeerFinder(options, this, new SplittableRandom(world.Random.NextUInt64()));
    }

    public SimulatedNode Node { get; }

    /// <summary>The address at which other replicas reach this one.</summary>
    public string Address { get; }

    public KeyValueStore Store { get; }

    public long StartedAt { get; init; }

    public PeerFinder Finder { get; }

    public bool IsOver { get; set; }

    public HashSet<DiscoveryLogKind> LoggedKinds { get; } = [];

    public bool HasReportedDuplicate { get; private set; }

    /// <summary>The transport's peers and their addresses.</summary>
    public IReadOnlyDictionary<NodeId, string> Peers { get; private set; } = new Dictionary<NodeId, string>();

    /// <summary>The peers that have accepted this replica's connection.</summary>
    public HashSet<NodeId> Connected { get; } = [];

    /// <summary>At most one tick old, like the status that a node publishes.</summary>
    public RaftStatus Status => _status ??= Node.Driver!.Status;

    public bool IsRepairingStorage => Node.Driver!.IsRepairing;

    /// <summary>Every cluster here is bootstrapped by discovery, so it has an identity from its first entry.</summary>
    public bool IsClusterIdentityCommitted => Status.Commit > LogIndex.Zero;

    public long Incarnation => Node.Driver!.Incarnation;

    public void BeginStop()
    {
        Finder.MarkStopping();
        Node.Stop();
    }

    public void Tick()
    {
        _status = null;
        if (_change is { IsOver: true } ended)
        {
            _change = null;
            Finder.OnMembershipChangeCompleted(ended.Succeeded);
        }

        Finder.Tick();
    }

    public bool IsConnected(NodeId peer) => Connected.Contains(peer);

    public void StartDiscoveryLookup() => _world.Discovery.LookUp(this);

    public void SendProbe(string address, PeerDiscoveryReport request) => _world.Probe(this, address, request);

    public void PersistProposalBinding(PeerDiscoveryReport report)
    {
        BootstrapProposalFile.Write(Node.Disk.Root, report);
        _world.Foundings.Add(report.BootstrapProposal!);
    }

    public void Bootstrap(Configuration proposal)
    {
        _world.Bootstrapped(this, proposal);
        Node.Driver!.Handle(new BootstrapInput(proposal));
    }

    public void SubmitMembershipChange(MembershipChange change) => _change = Node.Change(change);

    public void SetTransportPeers(IReadOnlyDictionary<NodeId, string> peers)
    {
        Connected.RemoveWhere(peer => peers.GetValueOrDefault(peer) != Peers[peer]);
        Peers = peers;
    }

    public void Log(DiscoveryLogKind kind, string message)
    {
        LoggedKinds.Add(kind);
        _world.Note($"{Node.Id}: {message}");
    }

    public void ReportClusterMismatch(PeerDiscoveryReport first, PeerDiscoveryReport other) =>
        throw new SimulationException($"Member {Node.Id} reports two clusters, at {first.AdvertisedAddress} and {other.AdvertisedAddress}.");

    // The report is true only if a restored copy of the deployment runs this member too.
    public void ReportDuplicateNodeId(PeerDiscoveryReport other)
    {
        if (_world.Neighbor?.Running.Any(twin => twin.Node.Id == Node.Id && twin.Address == other.AdvertisedAddress) != true)
            throw new SimulationException($"Member {Node.Id} reports a duplicate at {other.AdvertisedAddress}.");
        HasReportedDuplicate = true;
    }
}
