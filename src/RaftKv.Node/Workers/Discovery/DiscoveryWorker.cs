using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Discovery;
using RaftKv.Node.Driver;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Workers;

/// <summary>Runs a node's <see cref="PeerFinder"/> with real sockets, DNS, files and time. Thread-safe.</summary>
internal sealed class DiscoveryWorker : IPeerFinderHost, IDiscoveryProbeHandler
{
    private readonly Lock _lock = new();
    private readonly RaftNodeOptions _options;
    private readonly IStorageDirectory _directory;
    private readonly HostServices _host;
    private readonly ClusterConflictReporter _conflictReporter;
    private readonly PeerResolver _resolver;
    private readonly PeerReport? _storedBootstrapProposal;

    // Probes and lookups block, so each runs on a thread that exits afterwards.
    private readonly WorkerPool _threads;
    private DiscoveryContext? _context;

    // Null before Start and after Stop.
    private volatile PeerFinder? _finder;
    private int _isTicking;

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
        Address = localAddress is null ? "" : MemberEndPoint.Format(localAddress);
        _resolver = new PeerResolver(options.PeerSource ?? options.PeerList!, isDualStack ? null : listenEndPoint?.AddressFamily, host.Clock);
        _threads = new WorkerPool($"RaftKv {options.ClusterId}/{options.NodeId} discovery", PeerContactTable.CountMax) { IdleThreadsMax = 0 };
        _storedBootstrapProposal = BootstrapProposalFile.Read(directory);
    }

    /// <inheritdoc cref="PeerFinderOptions.Address"/>
    public string Address { get; }

    /// <inheritdoc cref="PeerFinder.WaitReason"/>
    public string WaitReason => _finder?.WaitReason ?? "";

    RaftStatus IPeerFinderHost.Status => Group.Status.Raft;

    bool IPeerFinderHost.IsRepairing => Group.Status is { IsRepairing: true } or { IsRebuilding: true };

    bool IPeerFinderHost.HasCommittedIdentity => _context!.HasCommittedIdentity();

    long IPeerFinderHost.Incarnation => _context!.GetIncarnation();

    private IHostedGroup Group => _context!.Group;

    public void Start(DiscoveryContext context)
    {
        PeerFinderOptions options = new()
        {
            Self = _options.NodeId,
            RunId = ThreadScheduler.Instance.NextRandom(),
            InitialVoterCount = _options.Voters,
            MayBootstrap = _options.MayFound,
            ListedPeerCount = _options.PeerSource is null ? _options.PeerList!.Entries.Count : 0,
            Zone = _options.Zone,
            PodOrdinal = PodOrdinalParser.Parse(Environment.MachineName),
            SupportedFormats = _options.Formats,
            ActivatesFormats = _options.ActivatesFormats,
            Address = Address,
            IsAddressConfigured = _options.Address is not null,
            StoredProposalBinding = _storedBootstrapProposal,
        };
        _context = context;
        _finder = new PeerFinder(options, this, new SplittableRandom((ulong)ThreadScheduler.Instance.NextRandom()));
        WithFinder(static finder => finder.Step());
    }

    /// <summary>Called on the timer's thread, which must not block.</summary>
    public void Tick()
    {
        if (_finder is not null && Interlocked.Exchange(ref _isTicking, 1) == 0)
        {
            _host.WorkThreads.Add(() =>
            {
                WithFinder(static finder => finder.Tick());
                Volatile.Write(ref _isTicking, 0);
            });
        }
    }

    /// <inheritdoc cref="PeerFinder.Stop"/>
    public void BeginStop() => WithFinder(static finder => finder.Stop());

    /// <summary>After this returns, no file is written and no probe is started. A hung lookup is abandoned on its thread.</summary>
    public void Stop()
    {
        lock (_lock)
            _finder = null;
        _ = _threads.StopAsync();
    }

    /// <inheritdoc cref="PeerFinder.OnUnknownPeerConnected"/>
    public void OnNonPeerConnected(NodeId node, EndPoint address) =>
        WithFinder(finder => finder.OnUnknownPeerConnected(node, MemberEndPoint.Format(address)));

    public PeerReport? RespondToProbe(PeerReport request, string ownAddress)
    {
        PeerReport? response = null;
        WithFinder(finder => response = finder.RespondToProbe(request, ownAddress));
        return response;
    }

    bool IPeerFinderHost.IsConnected(NodeId peer) => _context!.Transport.PeerFormats.ContainsKey(peer);

    void IPeerFinderHost.StartLookup() => _threads.Add(() =>
    {
        (IReadOnlyList<string> addresses, string failure) = _resolver.Find(_context!.StoppingToken);
        WithFinder(finder => finder.OnLookupCompleted(addresses, failure));
    });

    void IPeerFinderHost.SendProbe(string address, PeerReport request) => _threads.Add(() =>
    {
        (PeerReport? response, string text) = _context!.Transport.ProbeProtocol.Probe(EndPointOf(address), request, _context.StoppingToken);
        WithFinder(finder =>
        {
            if (response is null)
                finder.OnProbeFailed(address, text);
            else
                finder.OnProbeResponse(address, response, text);
        });
    });

    void IPeerFinderHost.PersistProposalBinding(PeerReport report) => BootstrapProposalFile.Write(_directory, report);

    void IPeerFinderHost.Bootstrap(Configuration proposal) => _host.WorkThreads.Add(() => _context!.PostInput(new BootstrapInput(proposal)));

    void IPeerFinderHost.SubmitChange(MembershipChange change) => _ = _host.WorkThreads.RunAsync(async () =>
    {
        // A failure is safe to ignore: a replica that was not added asks again, and an unrecorded address is discovered again.
        Task changeTask = Group.ChangeMembershipAsync(change);
        await changeTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        WithFinder(finder => finder.OnChangeCompleted(changeTask.IsCompletedSuccessfully));
    });

    void IPeerFinderHost.SetPeers(IReadOnlyDictionary<NodeId, string> peers) =>
        _context!.Transport.UpdatePeers(peers.ToDictionary(static peer => peer.Key, static peer => EndPointOf(peer.Value)));

    void IPeerFinderHost.Log(DiscoveryLogKind kind, string message)
    {
        if (kind == DiscoveryLogKind.Decision)
            DiscoveryLog.Decided(_host.Logger, _options.NodeId, message);
        else
            DiscoveryLog.Waits(_host.Logger, _options.NodeId, message);
    }

    void IPeerFinderHost.ReportClusterMismatch(PeerReport first, PeerReport other) => _conflictReporter.ReportClusterMismatch(first, other);

    void IPeerFinderHost.ReportDuplicateNodeId(PeerReport other) =>
        _conflictReporter.ReportDuplicate($"the other one is at {other.Address}", wasFoundByProbe: true);

    private static EndPoint EndPointOf(string address) =>
        MemberEndPoint.TryParse(address, out EndPoint? endPoint)
            ? endPoint
            : throw new FormatException($"'{address}' is not a valid member address.");

    // An exception means that the binding could not be written, or a bug. It stops the node but not the process.
    private void WithFinder(Action<PeerFinder> action)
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
                _host.WorkThreads.Add(() => _context!.PostInput(new FaultInput(StopReasons.From(e))));
            }
        }
    }
}
