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
internal sealed class DiscoveryWorker : IPeerPort, IProbeReceiver
{
    private readonly Lock _lock = new();
    private readonly RaftNodeOptions _options;
    private readonly IStorageDirectory _directory;
    private readonly HostServices _host;
    private readonly ClusterConflicts _conflicts;
    private readonly PeerLookUp _lookUp;
    private readonly PeerReport? _bound;

    // Probes and lookups block, so each runs on a thread that exits afterwards.
    private readonly WorkerPool _threads;
    private DiscoveredNode? _node;

    // Null before Start and after Stop.
    private volatile PeerFinder? _finder;
    private int _isTicking;

    /// <exception cref="Storage.StorageCorruptException">The node's binding file is damaged.</exception>
    public DiscoveryWorker(RaftNodeOptions options, IStorageDirectory directory, Socket? listener, HostServices host, ClusterConflicts conflicts)
    {
        (_options, _directory, _host, _conflicts) = (options, directory, host, conflicts);
        IPEndPoint? listens = (IPEndPoint?)listener?.LocalEndPoint;
        bool isDual = listener is { AddressFamily: AddressFamily.InterNetworkV6, DualMode: true } && listens!.Address.Equals(IPAddress.IPv6Any);
        EndPoint? own = options.Address ?? (listens is null || PeerList.IsAny(listens.Address) ? null : listens);
        Address = own is null ? "" : MemberEndPoint.Format(own);
        _lookUp = new PeerLookUp(options.PeerSource ?? options.PeerList!, isDual ? null : listens?.AddressFamily, host.Time);
        _threads = new WorkerPool($"RaftKv {options.ClusterId}/{options.NodeId} discovery", Contacts.CountMax) { IdleMax = 0 };
        _bound = BindingFile.Read(directory);
    }

    /// <inheritdoc cref="PeerFinderOptions.Address"/>
    public string Address { get; }

    /// <inheritdoc cref="PeerFinder.Waiting"/>
    public string Waiting => _finder?.Waiting ?? "";

    RaftStatus IPeerPort.Status => Group.Status.Raft;

    bool IPeerPort.IsRepairing => Group.Status is { IsRepairing: true } or { IsRebuilding: true };

    bool IPeerPort.HasCommittedIdentity => _node!.HasCommittedIdentity();

    long IPeerPort.Disk => _node!.Disk();

    private IHostedGroup Group => _node!.Group;

    public void Start(DiscoveredNode node)
    {
        PeerFinderOptions options = new()
        {
            Self = _options.NodeId,
            Run = ThreadScheduler.Instance.NextRandom(),
            Voters = _options.Voters,
            MayFound = _options.MayFound,
            ListedPeers = _options.PeerSource is null ? _options.PeerList!.Entries.Count : 0,
            Zone = _options.Zone,
            Ordinal = HostOrdinal.Of(Environment.MachineName),
            Formats = _options.Formats,
            ActivatesFormats = _options.ActivatesFormats,
            Address = Address,
            IsAddressConfigured = _options.Address is not null,
            Bound = _bound,
        };
        _node = node;
        _finder = new PeerFinder(options, this, new SplittableRandom((ulong)ThreadScheduler.Instance.NextRandom()));
        Use(static finder => finder.Work());
    }

    /// <summary>Called on the timer's thread, which must not block.</summary>
    public void Tick()
    {
        if (_finder is not null && Interlocked.Exchange(ref _isTicking, 1) == 0)
        {
            _host.WorkThreads.Add(() =>
            {
                Use(static finder => finder.Tick());
                Volatile.Write(ref _isTicking, 0);
            });
        }
    }

    /// <inheritdoc cref="PeerFinder.Stop"/>
    public void BeginStop() => Use(static finder => finder.Stop());

    /// <summary>After this returns, no file is written and no probe is started. A hung lookup is abandoned on its thread.</summary>
    public void Stop()
    {
        lock (_lock)
            _finder = null;
        _ = _threads.StopAsync();
    }

    /// <inheritdoc cref="PeerFinder.Knocked"/>
    public void Knocked(NodeId node, EndPoint address) => Use(finder => finder.Knocked(node, MemberEndPoint.Format(address)));

    public PeerReport? Answer(PeerReport question, string own)
    {
        PeerReport? answer = null;
        Use(finder => answer = finder.Answer(question, own));
        return answer;
    }

    bool IPeerPort.IsConnected(NodeId peer) => _node!.Transport.PeerFormats.ContainsKey(peer);

    void IPeerPort.LookUp() => _threads.Add(() =>
    {
        (IReadOnlyList<string> addresses, string failure) = _lookUp.Find(_node!.Stopping);
        Use(finder => finder.Found(addresses, failure));
    });

    void IPeerPort.Ask(string address, PeerReport question) => _threads.Add(() =>
    {
        (PeerReport? answer, string text) = _node!.Transport.Probes.Ask(EndPointOf(address), question, _node.Stopping);
        Use(finder =>
        {
            if (answer is null)
                finder.Unanswered(address, text);
            else
                finder.Answered(address, answer, text);
        });
    });

    void IPeerPort.Bind(PeerReport own) => BindingFile.Write(_directory, own);

    void IPeerPort.Bootstrap(Configuration founding) => _host.WorkThreads.Add(() => _node!.Post(new BootstrapInput(founding)));

    void IPeerPort.Change(MembershipChange change) => _ = _host.WorkThreads.RunAsync(async () =>
    {
        // A failure is safe to ignore: a replica that was not added asks again, and an unrecorded address is discovered again.
        Task changed = Group.ChangeAsync(change);
        await changed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Use(finder => finder.ChangeEnded(changed.IsCompletedSuccessfully));
    });

    void IPeerPort.Connect(IReadOnlyDictionary<NodeId, string> peers) =>
        _node!.Transport.UpdatePeers(peers.ToDictionary(static peer => peer.Key, static peer => EndPointOf(peer.Value)));

    void IPeerPort.Tell(DiscoveryEvent happening, string sentence)
    {
        if (happening == DiscoveryEvent.Decided)
            DiscoveryLog.Decided(_host.Logger, _options.NodeId, sentence);
        else
            DiscoveryLog.Waits(_host.Logger, _options.NodeId, sentence);
    }

    void IPeerPort.ReportClusters(PeerReport one, PeerReport other) => _conflicts.ReportClusters(one, other);

    void IPeerPort.ReportDuplicate(PeerReport other) => _conflicts.ReportDuplicate($"the other one is at {other.Address}", isProbed: true);

    private static EndPoint EndPointOf(string address) =>
        MemberEndPoint.TryParse(address, out EndPoint? parsed) ? parsed : throw new FormatException($"'{address}' is not a valid member address.");

    // An exception means that the binding could not be written, or a bug. It stops the node but not the process.
    private void Use(Action<PeerFinder> act)
    {
        lock (_lock)
        {
            try
            {
                if (_finder is { } finder)
                    act(finder);
            }
            catch (Exception e)
            {
                _finder = null;
                _host.WorkThreads.Add(() => _node!.Post(new FaultInput(StopReasons.From(e))));
            }
        }
    }
}
