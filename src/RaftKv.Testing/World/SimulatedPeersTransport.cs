using System.Net;
using RaftKv.Node;
using RaftKv.Node.Discovery;
using RaftKv.Node.Workers;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>
/// The transport of a replica with <c>Peers</c>. As over TCP, a message is sent only if both sides have each other's true address. Probes and their
/// responses are subject to the network's faults.
/// </summary>
internal sealed class SimulatedPeersTransport : SimulatedTransport, IDiscoveryNetwork
{
    /// <summary>The address of a member of another deployment. Discovery shows it only if a scenario says so.</summary>
    public const string StrangerAddress = "10.0.9.9:7001";

    private const long RedialMicros = 100_000;
    private const long ProbeTimeoutMicrosMax = 3_000_000;
    private const int ProbeBytes = 200;

    private readonly SimulatedCluster _cluster;
    private readonly SimulatedNode _node;
    private readonly SimulatedProcess _process;
    private readonly SplittableRandom _random;
    private readonly string _localAddress;
    private readonly Dictionary<NodeId, long> _nextDialMicros = [];
    private Dictionary<NodeId, string> _peerAddresses = [];
    private SortedList<NodeId, LogFormatRange> _connectedPeers = [];
    private bool _hasReceivedAddresses;

    public SimulatedPeersTransport(SimulatedCluster cluster, SimulatedNode node, SimulatedProcess process, SplittableRandom random)
        : base(cluster, node, process)
    {
        (_cluster, _node, _process, _random) = (cluster, node, process, random);
        Address = cluster.PeerDirectory!.Register(node.Id);
        _localAddress = cluster.Options.Peers!.IsTranslated ? $"172.17.0.{2 + random.Next(2)}:7001" : Address;
    }

    /// <summary>The address at which other replicas reach this one.</summary>
    public string Address { get; }

    // Returns the same object until a connection opens or closes.
    public override IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats
    {
        get
        {
            bool hasChanged = false;
            for (int index = 0; index < _cluster.Nodes.Count && !hasChanged; index++)
            {
                SimulatedNode peer = _cluster.Nodes[index];
                hasChanged = _connectedPeers.TryGetValue(peer.Id, out LogFormatRange formats)
                    ? !IsConnected(peer) || formats != peer.ProcessSupportedFormats
                    : IsConnected(peer);
            }
            if (hasChanged)
            {
                _connectedPeers =
                    new(_cluster.Nodes.Where(IsConnected).ToDictionary(static peer => peer.Id, static peer => peer.ProcessSupportedFormats));
            }
            return _connectedPeers;
        }
    }

    /// <summary>Returns the report of the stranger, which leads its own cluster.</summary>
    public static PeerDiscoveryReport CreateStrangerReport(LogFormatRange formats, bool hasDiscoveredReceiver) => new()
    {
        Node = new NodeId(999),
        Leader = new NodeId(999),
        Incarnation = 999,
        ProcessRunId = 999,
        ClusterIdentity = 999,
        HasCluster = true,
        SupportedFormats = formats,
        AdvertisedAddress = StrangerAddress,
        DiscoveryInfo = new ProbeDiscoveryInfo(hasDiscoveredReceiver),
    };

    public override void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
    {
        base.UpdatePeers(peers);
        _peerAddresses = peers.ToDictionary(static peer => peer.Key, static peer => MemberEndPoint.Format(peer.Value));
        // The directory may be a copy, whose recorded addresses belong to the original deployment.
        if (!_hasReceivedAddresses
            && _peerAddresses.Any(peer => peer.Key != _node.Id && peer.Value == _process.ConfigurationAtStart.AddressOf(peer.Key)))
            ReportViolation("dials the addresses in its directory before discovery has confirmed them");
        if (_peerAddresses.ContainsValue(StrangerAddress))
            ReportViolation("connects to another deployment");
    }

    public void StartLookup(Action<IReadOnlyList<string>, string> onCompleted) => _cluster.PeerDirectory!.LookUp(
        _node.Id, (addresses, failure) => _process.RunOrDefer(() =>
        {
            _hasReceivedAddresses = true;
            onCompleted(addresses, failure);
        }));

    public void StartProbe(string address, PeerDiscoveryReport request, Action<PeerDiscoveryReport?, string> onCompleted)
    {
        bool isCompleted = false;
        _cluster.Events.ScheduleAfter(ProbeTimeoutMicrosMax, () => Complete(null));
        if (address == StrangerAddress)
        {
            PeerDiscoveryReport stranger = CreateStrangerReport(_node.ProcessSupportedFormats, hasDiscoveredReceiver: true);
            if (request.JoinRequestTarget == stranger.Node)
                ReportViolation("requests to join another deployment");
            _cluster.Events.ScheduleAfter(1, () => Complete(stranger));
        }
        else if ((address == _localAddress ? this : _cluster.PeerDirectory!.Find(address)) is { } target && !_process.HasEnded)
            Transmit(this, target, () => target.ReceiveProbe(OverTheWire(request), response => Transmit(target, this, () => Complete(response))));
        else
            Fail();

        void Transmit(SimulatedPeersTransport from, SimulatedPeersTransport to, Action onArrival) =>
            _cluster.Network.SimulateRoundTrip(from._node.Id, to._node.Id, ProbeBytes, onArrival, Fail);

        // The connection is refused at once, or breaks later.
        void Fail() => _cluster.Events.ScheduleAfter(1 + _random.Next(_random.Chance(0.7) ? 1000 : ProbeTimeoutMicrosMax), () => Complete(null));

        void Complete(PeerDiscoveryReport? response)
        {
            if (!isCompleted)
                _process.RunOrDefer(() => onCompleted(response, response is null ? "it did not respond" : _localAddress));
            isCompleted = true;
        }
    }

    /// <summary>Handles a probe, as soon as the process is not paused. The response is null if the member has stopped.</summary>
    public void ReceiveProbe(PeerDiscoveryReport request, Action<PeerDiscoveryReport?> respond) => _process.RunOrDefer(() =>
    {
        _hasReceivedAddresses = true;
        PeerDiscoveryReport? response = _process.Discovery!.RespondToProbe(request, _localAddress);
        if (!_process.HasEnded)
            respond(response is null ? null : OverTheWire(response));
    });

    public void Stop()
    {
        // A simulated lookup or probe has no thread.
    }

    // A node that does not know the sender rejects the connection, but learns the sender's address.
    protected override bool TryConnect(NodeId peer)
    {
        if (FindDialed(_cluster.Node(peer)) is not { } target)
            return false;
        if (target._peerAddresses.TryGetValue(_node.Id, out string? expectedAddress))
            return expectedAddress == Address;
        // The real transport ignores an unknown node with an empty log.
        if (_cluster.NowMicros < _nextDialMicros.GetValueOrDefault(peer) || _process.Core.Status.Last.Index == LogIndex.Zero)
            return false;
        _nextDialMicros[peer] = _cluster.NowMicros + RedialMicros;
        EndPoint advertisedAddress = TcpDiscoveryNetwork.ParseEndPoint(_peerAddresses.GetValueOrDefault(_node.Id, _localAddress));
        _cluster.Network.Transmit(_node.Id, peer, () => target._process.RunOrDefer(() =>
        {
            target._hasReceivedAddresses = true;
            target._process.Discovery!.OnNonPeerConnected(_node.Id, advertisedAddress);
        }));
        return false;
    }

    private bool IsConnected(SimulatedNode peer) =>
        FindDialed(peer)?._peerAddresses.GetValueOrDefault(_node.Id) == Address && !_cluster.Network.IsCut(_node.Id, peer.Id);

    private SimulatedPeersTransport? FindDialed(SimulatedNode peer) =>
        peer != _node && peer.PeersTransport is { } target && _peerAddresses.GetValueOrDefault(peer.Id) == target.Address ? target : null;

    private PeerDiscoveryReport OverTheWire(PeerDiscoveryReport report) => PeerDiscoveryReportCodec.Decode(
        PeerDiscoveryReportCodec.Encode(report.AdvertisedAddress.Length > 0 ? report : report with { AdvertisedAddress = _localAddress }))!;

    private void ReportViolation(string behavior) => _cluster.FirstViolation ??= new SimulationException($"Member {_node.Id} {behavior}.");
}
