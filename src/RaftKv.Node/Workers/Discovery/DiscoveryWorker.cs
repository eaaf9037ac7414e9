using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Discovery;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Start;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Workers;

/// <summary>Runs a node's <see cref="PeerFinder"/> with its network, files and time. Thread-safe.</summary>
internal sealed class DiscoveryWorker : IPeerFinderHost, IDiscoveryProbeHandler
{
    private readonly Lock _lock = new();
    private readonly RaftNodeOptions _options;
    private readonly IStorageDirectory _directory;
    private readonly HostServices _host;
    private readonly ClusterConflictReporter _conflictReporter;
    private readonly AddressFamily? _onlyAddressFamily;
    private readonly PeerDiscoveryReport? _storedBootstrapProposal;
    private IDiscoveryNetwork? _network;
    private DiscoveryDependencies? _dependencies;

    // Null before Start and after Stop.
    private volatile PeerFinder? _finder;
    private int _isTickInProgress;

    /// <exception cref="Storage.StorageCorruptException">The node's binding file is damaged.</exception>
    public DiscoveryWorker(
        RaftNodeOptions options, IStorageDirectory directory, Socket? listener, HostServices host, ClusterConflictReporter conflictReporter)
    {
        (_options, _directory, _host, _conflictReporter) = (options, directory, host, conflictReporter);
        IPEndPoint? listenEndPoint = (IPEndPoint?)listener?.LocalEndPoint;
        bool isDualStack = listener is { AddressFamily: AddressFamily.InterNetworkV6, DualMode: true }
            && listenEndPoint!.Address.Equals(IPAddress.IPv6Any);
        EndPoint? localAddress = options.Address
            ?? (listenEndPoint is null || StaticPeerSource.IsWildcard(listenEndPoint.Address) ? null : listenEndPoint);
        AdvertisedAddress = localAddress is null ? "" : MemberEndPoint.Format(localAddress);
        _onlyAddressFamily = isDualStack ? null : listenEndPoint?.AddressFamily;
        _storedBootstrapProposal = BootstrapProposalFile.Read(directory);
    }

    /// <inheritdoc cref="PeerFinderOptions.Address"/>
    public string AdvertisedAddress { get; }

    /// <inheritdoc cref="PeerFinder.WaitReason"/>
    public string WaitReason => _finder?.WaitReason ?? "";

    RaftStatus IPeerFinderHost.Status => Group.Status.Raft;

    bool IPeerFinderHost.IsRepairingStorage => Group.Status is { IsRepairing: true } or { IsRebuilding: true };

    bool IPeerFinderHost.IsClusterIdentityCommitted => _dependencies!.HasCommittedIdentity();

    long? IPeerFinderHost.FindIdentityOverride(Configuration configuration) => _dependencies!.FindIdentityOverride(configuration);

    long IPeerFinderHost.Incarnation => _dependencies!.GetIncarnation();

    private IHostedGroup Group => _dependencies!.Group;

    public void Start(DiscoveryDependencies dependencies)
    {
        PeerFinderOptions options = new()
        {
            Self = _options.NodeId,
            ProcessRunId = _host.Scheduler.NextRandom(),
            InitialVoterCount = _options.Voters,
            MayBootstrap = _options.MayFound,
            GetBootstrapObjection = new BootstrapObjectionMonitor(_options.NewStoreChecks.FindBootstrapObjection, _host.Scheduler).GetObjection,
            RestoredMemberGuard = dependencies.RestoredMemberGuard,
            ConfiguredPeerCount = _options.PeerSource is null ? _options.ParsedPeers!.Entries.Count : 0,
            Zone = _options.Zone,
            PodOrdinal = PodOrdinalParser.OrdinalOf(_options),
            SupportedFormats = _options.SupportedLogFormats,
            BootstrapsWithNewestFormat = _options.ActivatesFormats,
            Address = AdvertisedAddress,
            IsAddressConfigured = _options.Address is not null,
            StoredProposalBinding = _storedBootstrapProposal,
        };
        _dependencies = dependencies;
        _network = dependencies.Transport as IDiscoveryNetwork
            ?? new TcpDiscoveryNetwork(_options, _onlyAddressFamily, _host.Clock, dependencies.Transport.ProbeProtocol!, dependencies.StoppingToken);
        _finder = new PeerFinder(options, this, new SplittableRandom((ulong)_host.Scheduler.NextRandom()));
        RunFinderUnderLock(static finder => finder.Step());
    }

    /// <summary>Called on the timer's thread, which must not block.</summary>
    public void Tick()
    {
        if (_finder is not null && Interlocked.Exchange(ref _isTickInProgress, 1) == 0)
        {
            _host.WorkThreads.Enqueue(() =>
            {
                RunFinderUnderLock(static finder => finder.Tick());
                Volatile.Write(ref _isTickInProgress, 0);
            });
        }
    }

    /// <inheritdoc cref="PeerFinder.MarkStopping"/>
    public void BeginStop() => RunFinderUnderLock(static finder => finder.MarkStopping());

    /// <summary>After this returns, no file is written and no probe is started. A hung lookup is abandoned on its thread.</summary>
    public void Stop()
    {
        lock (_lock)
            _finder = null;
        _network?.Stop();
    }

    /// <inheritdoc cref="PeerFinder.OnUnknownPeerConnected"/>
    public void OnNonPeerConnected(NodeId node, EndPoint address) =>
        RunFinderUnderLock(finder => finder.OnUnknownPeerConnected(node, MemberEndPoint.Format(address)));

    public PeerDiscoveryReport? RespondToProbe(PeerDiscoveryReport request, string ownAddress)
    {
        PeerDiscoveryReport? response = null;
        RunFinderUnderLock(finder =>
        {
            response = finder.RespondToProbe(request, ownAddress) with { SplitBrainNotice = CreateSplitBrainNotice() };
            CheckForSplitBrain(response, request);
        });
        return response;
    }

    bool IPeerFinderHost.IsConnected(NodeId peer) => _dependencies!.Transport.PeerFormats.ContainsKey(peer);

    void IPeerFinderHost.StartDiscoveryLookup() =>
        _network!.StartLookup((addresses, failure) => RunFinderUnderLock(finder => finder.OnLookupCompleted(addresses, failure)));

    void IPeerFinderHost.SendProbe(string address, PeerDiscoveryReport request)
    {
        PeerDiscoveryReport probe = request with { SplitBrainNotice = CreateSplitBrainNotice() };
        _network!.StartProbe(address, probe, (response, localAddressOrFailure) => RunFinderUnderLock(finder =>
        {
            if (response is null)
                finder.OnProbeFailed(address, localAddressOrFailure);
            else
                finder.OnProbeResponse(address, response, localAddressOrFailure);
            CheckForSplitBrain(request, response);
        }));
    }

    void IPeerFinderHost.PersistProposalBinding(PeerDiscoveryReport report) => BootstrapProposalFile.Write(_directory, report);

    void IPeerFinderHost.Bootstrap(Configuration proposal) => _host.WorkThreads.Enqueue(() => _dependencies!.PostInput(new BootstrapInput(proposal)));

    void IPeerFinderHost.SubmitMembershipChange(MembershipChange change) => _ = _host.WorkThreads.RunAsync(async () =>
    {
        // A failure is safe to ignore: a replica that was not added asks again, and an unrecorded address is discovered again.
        Task changeTask = Group.ChangeMembershipAsync(change);
        await changeTask.OnExecutorIgnoringFailure();
        RunFinderUnderLock(finder => finder.OnMembershipChangeCompleted(changeTask.IsCompletedSuccessfully));
    });

    void IPeerFinderHost.SetTransportPeers(IReadOnlyDictionary<NodeId, string> peers) =>
        _dependencies!.Transport.UpdatePeers(
            peers.ToDictionary(static peer => peer.Key, static peer => TcpDiscoveryNetwork.ParseEndPoint(peer.Value)));

    void IPeerFinderHost.Log(DiscoveryLogKind kind, string message)
    {
        if (kind == DiscoveryLogKind.Decision)
            DiscoveryLogMessages.Decided(_host.Logger, _options.NodeId, message);
        else if (kind == DiscoveryLogKind.WaitReason)
            DiscoveryLogMessages.BeginsToWait(_host.Logger, _options.NodeId, message);
        else
            DiscoveryLogMessages.Waits(_host.Logger, _options.NodeId, message);
    }

    void IPeerFinderHost.ReportClusterMismatch(PeerDiscoveryReport first, PeerDiscoveryReport other) =>
        _conflictReporter.ReportClusterMismatch(first, other);

    void IPeerFinderHost.ReportDuplicateNodeId(PeerDiscoveryReport other) =>
        _conflictReporter.ReportDuplicateMemberId($"the other one is at {other.AdvertisedAddress}", wasFoundByProbe: true);

    private SplitBrainNotice? CreateSplitBrainNotice()
    {
        if (Group.Status is not { IsRepairing: false, IsRebuilding: false, StopReason: null, Raft: var raft }
            || raft.Commit < raft.ConfigurationIndex)
            return null;
        bool leadsAlone = raft.Role == Role.Leader && _dependencies!.QuestionsList();
        LogIndex aloneSince = leadsAlone ? raft.ConfigurationIndex : default;
        return new SplitBrainNotice(SplitBrainNoticeKind.Probe, raft.Term, raft.Leader) { AloneSince = aloneSince }
            .WithCommitted(raft.Commit, raft.Configuration);
    }

    // Two leaders may never connect, because neither accepts the other as a new peer or at a new address. But they probe each other.
    private void CheckForSplitBrain(PeerDiscoveryReport own, PeerDiscoveryReport? peer)
    {
        if (peer?.SplitBrainNotice is not { } notice || peer.Node == own.Node)
            return;
        if (peer.DiscoveryInfo is { IsDiscovered: true } && CreateSplitBrainNotice()?.Refutes(peer.Node, notice) == true)
            _conflictReporter.ReportSecondLeader(Group.Id, peer.Node);
        if (own.DiscoveryInfo is { IsDiscovered: true } && _dependencies!.QuestionsList())
            _host.WorkThreads.Enqueue(() => _dependencies.PostInput(new ReportHeardInput(peer.Node, notice.Encode())));
    }

    // An exception means that the binding could not be written, or a bug. It stops the node but not the process.
    private void RunFinderUnderLock(Action<PeerFinder> action)
    {
        lock (_lock)
        {
            try
            {
                if (_finder is { } finder)
                    action(finder);
            }
            catch (Exception e)
            {
                _finder = null;
                _host.WorkThreads.Enqueue(() => _dependencies!.PostInput(new FaultInput(NodeErrorFactory.FromWorkerException(e))));
            }
        }
    }
}
