using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Driver.Autopilot;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Opens the transport that a host's options ask for, and connects it to the host's parts.</summary>
/// <param name="options">The host's options.</param>
/// <param name="services">The host's threads, clock, metrics and logger.</param>
/// <param name="scheduler">The source of random numbers.</param>
/// <param name="findGroup">Returns a group that runs on the host, or null.</param>
internal sealed class HostTransportFactory(
    RaftNodeOptions options, HostServices services, Threads.Scheduler scheduler, Func<GroupId, IHostedGroup?> findGroup)
{
    public required NodeEventLoop Loop { get; init; }

    public required PeerRegistry Peers { get; init; }

    public required DiscoveryWorker? Discovery { get; init; }

    public required ClusterIdentityTracker IdentityTracker { get; init; }

    public required Links.LinkMonitor Links { get; init; }

    public required long QueueBytesMax { get; init; }

    public required Func<OperatorHandler?> GetOperatorHandler { get; init; }

    public required Action<Exception> OnUnhandledError { get; init; }

    public IHostTransport Open(Socket? listener, List<Socket> additionalListeners)
    {
        Action<NodeId, EndPoint> onNonPeerConnected = Discovery is { } discovery ? discovery.OnNonPeerConnected : Peers.OnNonPeerConnected;
        TransportToLoopAdapter receiver = new(Loop, onNonPeerConnected, services.Metrics, Links, findGroup)
        {
            Formats = options.SupportedLogFormats,
            OnPeerUnreachable = Peers.OnPeerUnreachable,
        };
        if (options.OpenTransport is { } openTransport)
            return OpenCustomTransport(openTransport, receiver);
        return listener is null && options.Connections is null
            ? StandaloneTransport.Instance
            : CreateTcpTransport(listener, additionalListeners, receiver);
    }

    private IHostTransport OpenCustomTransport(Func<TransportSetup, ITransport> openTransport, ITransportReceiver receiver)
    {
        // The simulator's network models TCP, including its handshake.
        if (options.TestHooks is not null)
            return (IHostTransport)OpenWith(receiver);
        CustomTransportOptions adapterOptions = new()
        {
            Self = options.NodeId,
            UsesLeaseReads = options.LeaseReads,
            TickInterval = options.TickInterval,
            ElectionTicks = options.ElectionTicks,
            RequestTimeout = options.RequestTimeout,
            Scheduler = scheduler,
            Stamps = new StampClock(services.Clock, scheduler.NextRandom()),
            IdentityTracker = IdentityTracker,
            MembershipHandler = new HostMembershipHandler(findGroup),
            Logger = services.Logger,
        };
        return new CustomTransportAdapter(adapterOptions, receiver, OpenWith);

        ITransport OpenWith(ITransportReceiver transportReceiver) => openTransport(new TransportSetup
        {
            NodeId = options.NodeId,
            ClusterId = options.ClusterId,
            Formats = options.SupportedLogFormats,
            Members = options.Members,
            Receiver = transportReceiver,
            Snapshots = new HostSnapshotSource(services.WorkThreads, findGroup),
            Time = services.Clock,
        });
    }

    private TcpTransport CreateTcpTransport(Socket? listener, List<Socket> additionalListeners, TransportToLoopAdapter receiver) => new(
        new TcpTransportOptions
        {
            Self = options.NodeId,
            ClusterId = options.ClusterId,
            Peers = options.Members,
            Formats = options.SupportedLogFormats,
            UsesLeaseReads = options.LeaseReads,
            UrgentReceiver = receiver,
            OnSnapshotBytes = Links.CountBytes,
            ElectionTimeout = options.TickInterval * options.ElectionTicks,
            Listener = listener!,
            ConnectionProvider = options.Connections,
            Certificates = options.Certificates,
            SharedSecret = options.SharedSecret,
            PreviousSharedSecret = options.PreviousSharedSecret,
            AdditionalListeners = additionalListeners,
            GetAlternativeAddresses = options.AlternativeAddresses,
            Snapshots = new HostSnapshotSource(services.WorkThreads, findGroup),
            MembershipHandler = new HostMembershipHandler(findGroup),
            GetOperatorHandler = GetOperatorHandler,
            IdentityTracker = IdentityTracker,
            DiscoveryHandler = Discovery,
            AdvertisedAddress = Discovery?.AdvertisedAddress ?? "",
            QueueBytesMax = QueueBytesMax,
            SilenceTimeout = options.ConnectionIdleTimeout,
            OutageWarningDelay = options.TickInterval * options.ElectionTicks * AvailabilityWarningTracker.RestartElectionTimeouts,
            Time = services.Clock,
            Logger = services.Logger,
            OnUnhandledError = OnUnhandledError,
            Seed = (ulong)scheduler.NextRandom(),
        },
        receiver);
}
