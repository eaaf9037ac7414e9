using System.Collections.Frozen;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using RaftKv.Node.Driver;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// The TCP transport. Messages use one connection for each pair of members and direction, and each snapshot transfer uses another.
/// The transport of a node also opens a connection for heartbeats. docs/internals/wire.md has the format.
/// </summary>
internal sealed class TcpTransport : ITransport, IHostTransport, IMembershipForwarder, IAsyncDisposable
{
    private const int IdleThreadsMax = 4;

    private readonly TcpTransportOptions _options;
    private readonly ITransportReceiver _receiver;
    private readonly CancellationTokenSource _stopCancellation = new();

    // A copy of the token, which stays usable after its source is disposed of.
    private readonly CancellationToken _stoppingToken;
    private readonly SnapshotServer _snapshotServer;
    private readonly SnapshotFetchManager _snapshotFetchManager;
    private readonly ConnectionAcceptor _acceptor;
    private readonly PeerConnector _connector;
    private readonly SendQueueMemoryLimiter _sendQueueLimiter;
    private readonly WorkerPool _workerPool;

    // Held only to replace the senders. Readers use the current list without locking.
    private readonly Lock _lock = new();
    private volatile SortedList<NodeId, PeerSender> _senders = [];
    private volatile string _advertisedAddress = "";
    private volatile IReadOnlyDictionary<NodeId, LogFormatRange> _peerLogFormats = FrozenDictionary<NodeId, LogFormatRange>.Empty;

    // The peers with a permanent connection, or null for all.
    private IReadOnlyCollection<NodeId>? _alwaysConnectedPeers;
    private bool _started;
    private bool _disposed;

    /// <summary>Creates a transport. Nothing connects before <see cref="Start"/>.</summary>
    public TcpTransport(TcpTransportOptions options, ITransportReceiver receiver)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(receiver);
        ArgumentOutOfRangeException.ThrowIfLessThan(options.SilenceTimeout, 2 * ConnectionStream.PollTimeout);
        _options = options;
        _receiver = receiver;
        _stoppingToken = _stopCancellation.Token;
        _workerPool = new WorkerPool($"RaftKv {options.ClusterId}/{options.Self} net", int.MaxValue)
        {
            IdleThreadsMax = IdleThreadsMax,
            OnError = options.OnUnhandledError,
        };
        _sendQueueLimiter = new SendQueueMemoryLimiter(options.QueueBytesMax);
        _snapshotServer = new SnapshotServer(options);
        _connector = new PeerConnector(options, () => _advertisedAddress);
        _snapshotFetchManager = new SnapshotFetchManager(options, _workerPool, _connector, peer => _senders.GetValueOrDefault(peer)?.PeerAddress);
        DuplicateMemberDetector duplicateDetector = new(
            options, _connector, peer => _senders.GetValueOrDefault(peer) is { } sender ? (sender.PeerAddress, sender.PeerProcessInstanceId) : null);
        ProbeProtocol = new DiscoveryProbeProtocol(options, _connector);
        InboundConnectionRouter inboundRouter = new(options, receiver, _snapshotServer, ProbeProtocol, peer => _senders.GetValueOrDefault(peer));
        _acceptor = new ConnectionAcceptor(options, _workerPool, receiver, inboundRouter, duplicateDetector, IsPeer);
        UpdatePeers(options.Peers);
        if (options.IdentityTracker is { } identityTracker)
            identityTracker.OnIdentityChanged = ResendIdentity;
    }

    /// <summary>The size of the messages that are queued for all peers, in bytes.</summary>
    public long QueuedBytes => _sendQueueLimiter.UsedBytes;

    /// <summary>Sends and serves discovery probes.</summary>
    internal DiscoveryProbeProtocol ProbeProtocol { get; }

    DiscoveryProbeProtocol IHostTransport.ProbeProtocol => ProbeProtocol;

    IMembershipForwarder IHostTransport.MembershipForwarder => this;

    string IHostTransport.DescribeUnreachablePeers() => string.Join(' ', _senders.Where(pair => pair.Value.UnreachableReason is not null)
        .Select(pair => $"Member {pair.Key} at {MemberEndPoint.ToText(pair.Value.PeerAddress)} cannot be reached: "
            + $"{pair.Value.UnreachableReason?.TrimEnd('.')}."));

    /// <summary>Starts to accept and open connections. Call it once.</summary>
    /// <exception cref="InvalidOperationException"><see cref="TcpTransportOptions.Listener"/> is not bound to an address.</exception>
    public void Start()
    {
        foreach (Socket listener in _options.Listeners)
        {
            if (!listener.IsBound)
                throw new InvalidOperationException("The Listener of a TcpTransport must be bound to an address before the transport starts.");
            listener.Listen(ConnectionAcceptor.ListenBacklog);
        }
        lock (_lock)
        {
            _started = true;
            _workerPool.Enqueue(() => _acceptor.RunAcceptLoop(_stoppingToken));
            if (_options.Certificates is { } certificates)
                _workerPool.Enqueue(() => MonitorCertificates(certificates));
            StartSenders();
        }
    }

    /// <inheritdoc/>
    /// <value>False: a message is encoded as it is sent.</value>
    public bool KeepsMessages => false;

    /// <inheritdoc/>
    public void Send(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        if (_senders.TryGetValue(message.To, out PeerSender? sender))
            sender.Send(message);
    }

    /// <inheritdoc/>
    public void Announce(GroupId group, LogIndex applied)
    {
        foreach (PeerSender sender in _senders.Values)
            sender.AnnounceAppliedIndex(group, applied);
    }

    /// <inheritdoc/>
    public void SendMembers(NodeId to, MemberNotice notice)
    {
        ArgumentNullException.ThrowIfNull(notice);
        if (_senders.TryGetValue(to, out PeerSender? sender))
            sender.Send(notice);
    }

    /// <inheritdoc/>
    public void SendRepair(NodeId to, RepairNotice notice)
    {
        ArgumentNullException.ThrowIfNull(notice);
        if (_senders.TryGetValue(to, out PeerSender? sender))
            sender.Send(notice);
    }

    /// <inheritdoc/>
    public void SendAttestation(NodeId to, AttestationNotice notice)
    {
        ArgumentNullException.ThrowIfNull(notice);
        if (_senders.TryGetValue(to, out PeerSender? sender))
            sender.Send(notice);
    }

    /// <inheritdoc/>
    public void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (_senders.TryGetValue(to, out PeerSender? sender))
            sender.Send(group, datagram);
    }

    /// <inheritdoc/>
    public IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => _peerLogFormats;

    /// <inheritdoc/>
    public bool HasPeerWithoutLeaseReads =>
        _options.UsesLeaseReads && _senders.Values.Any(static sender => sender.InboundConnections.PeerHasLeaseReadsOff);

    /// <inheritdoc/>
    public void Flush()
    {
        foreach (PeerSender sender in _senders.Values)
            sender.Flush();
    }

    /// <inheritdoc/>
    public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
    {
        ArgumentNullException.ThrowIfNull(peers);
        lock (_lock)
        {
            if (_disposed)
                return;
            SortedList<NodeId, PeerSender> currentSenders = _senders;
            SortedList<NodeId, PeerSender> newSenders = [];
            foreach ((NodeId peer, EndPoint address) in peers)
            {
                if (peer == _options.Self)
                {
                    _advertisedAddress = MemberEndPoint.Format(address);
                    continue;
                }
                bool isUnchanged = currentSenders.TryGetValue(peer, out PeerSender? sender) && sender.PeerAddress.Equals(address);
                newSenders.Add(
                    peer, isUnchanged ? sender! : CreateSender(peer, address, sender?.InboundConnections ?? new InboundConnectionTracker()));
                if (!isUnchanged && sender is not null)
                    newSenders[peer].ContinueOutageOf(sender);
            }
            _senders = newSenders;
            _sendQueueLimiter.SetPeerCount(newSenders.Count);
            RefreshPeerLogFormats();
            foreach (PeerSender sender in currentSenders.Values.Except(newSenders.Values))
                sender.Dispose();
            StartSenders();
        }
        _acceptor.CloseNonPeerConnections();
    }

    /// <inheritdoc/>
    public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        _snapshotFetchManager.StartFetch(group, order, sink);
    }

    /// <inheritdoc/>
    public void StopFetching(GroupId group) => _snapshotFetchManager.CancelFetch(group);

    void IHostTransport.SendUrgentCopy(NodeId to, GroupId group, Func<ReadOnlyMemory<byte>> encodeDatagram) =>
        _senders.GetValueOrDefault(to)?.SendUrgentCopy(group, encodeDatagram);

    TimeSpan IHostTransport.BacklogDelayTo(NodeId peer) => _senders.GetValueOrDefault(peer)?.BacklogDelay ?? TimeSpan.Zero;

    void IHostTransport.SetAlwaysConnectedPeers(IReadOnlyCollection<NodeId> peers)
    {
        lock (_lock)
        {
            _alwaysConnectedPeers = peers;
            _workerPool.IdleThreadsMax = peers.Count == 0 ? 1 : IdleThreadsMax;
            StartSenders();
        }
    }

    bool IMembershipForwarder.CanForwardTo(NodeId member) => true;

    Task<MembershipCallResult> IMembershipForwarder.SendMembershipRequestAsync(
        NodeId member, EndPoint address, MembershipRequest request, CancellationToken token) =>
        SendMembershipRequestAsync(member, address, request, token);

    /// <summary>Sends a membership request to a given member, or to any member at an address, and returns the result.</summary>
    internal Task<MembershipCallResult> SendMembershipRequestAsync(
        NodeId member, EndPoint address, MembershipRequest request, CancellationToken token)
    {
        TaskCompletionSource<MembershipCallResult> replyCompletion = new();
        _workerPool.Enqueue(() =>
        {
            using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(_stoppingToken, token);
            replyCompletion.SetResult(new MembershipClient(_connector).Send(member, address, request, linkedCancellation.Token));
        });
        return replyCompletion.Task;
    }

    /// <summary>Closes every connection and the listening socket, and ends every fetch. Queued messages are dropped.</summary>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            if (_disposed)
                return;
            _disposed = true;
        }
        // Closing the sockets wakes the threads that are blocked on them.
        _stopCancellation.Cancel();
        foreach (Socket listener in _options.Listeners)
            listener.Dispose();
        _snapshotFetchManager.Dispose();
        foreach (PeerSender sender in _senders.Values)
            sender.Dispose();
        await _workerPool.StopAsync().InPlace();
        _snapshotServer.Dispose();
        _options.ConnectionLog.Dispose();
        _stopCancellation.Dispose();
    }

    private bool IsPeer(NodeId node) => _senders.ContainsKey(node);

    // Runs on its own thread, because a certificate source may read files.
    private void MonitorCertificates(ICertificateSource source)
    {
        string? lastLoggedError = null;
        while (!_stoppingToken.IsCancellationRequested)
        {
            try
            {
                _options.ConnectionTrustMonitor.CloseUntrustedConnections(
                    source.Current().TrustedRoots, source.CurrentForDialing().TrustedRoots, source.Policy);
                lastLoggedError = null;
            }
            catch (Exception e)
            {
                // The source is the application's code. If it fails, no certificate has become untrusted, so the connections stay open.
                if (lastLoggedError != e.Message)
                    NodeLog.CertificatesKept(_options.SafeLogger, e.Message);
                lastLoggedError = e.Message;
            }
            InterruptibleDelay.Wait(ConnectionTrustMonitor.CheckInterval, _options.Clock, _stoppingToken);
        }
    }

    private void StartSenders()
    {
        if (!_started || _disposed)
            return;
        foreach ((NodeId peer, PeerSender sender) in _senders)
            sender.Start(isPermanent: _alwaysConnectedPeers?.Contains(peer) ?? true);
    }

    private void ResendIdentity()
    {
        _acceptor.CloseNonPeerConnections();
        foreach (PeerSender sender in _senders.Values)
            sender.ResendIdentity();
    }

    private PeerSender CreateSender(NodeId peer, EndPoint address, InboundConnectionTracker inboundConnections) =>
        new(_options, peer, address, _connector, _sendQueueLimiter, _receiver, _workerPool)
        {
            InboundConnections = inboundConnections,
            OnFormatsChanged = RefreshPeerLogFormats,
        };

    private void RefreshPeerLogFormats()
    {
        lock (_lock)
        {
            Dictionary<NodeId, LogFormatRange> formats = [];
            foreach ((NodeId peer, PeerSender sender) in _senders)
            {
                if (sender.PeerFormats is { } supportedFormats)
                    formats.Add(peer, supportedFormats);
            }
            _peerLogFormats = formats;
        }
    }
}
