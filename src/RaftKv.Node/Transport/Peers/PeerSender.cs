using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Driver;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// Manages the connection on which this node sends to one peer. It connects, performs the handshake, sends the queue, and reconnects with jittered
/// exponential backoff.
/// </summary>
/// <remarks>
/// The flushing thread sends inline as long as the socket does not block, which saves a thread switch. Anything left over, and long queues, go to a
/// thread that may block. Only one of the two holds the connection at a time. The connecting thread reads. Only keepalives and echoes arrive, so it
/// detects a closed connection immediately and an unreachable peer soon (<see cref="KeepaliveMonitor"/>).
/// </remarks>
internal sealed class PeerSender : IPoolWorkItem, IDisposable
{
    // Longer queues go to a thread that may block, so that the flushing thread is not delayed.
    private const int InlineSendBytesMax = 64 * 1024;

    // The frames that the peer sends back are empty. Those of a later release are skipped.
    private const int ReturnedBodyBytesMax = 64 * 1024;

    private const string NotNeededCloseReason = "it is no longer needed";

    private readonly TcpTransportOptions _options;
    private readonly NodeId _peer;
    private readonly ITransportReceiver _receiver;
    private readonly PeerSendQueue _queue;
    private readonly CommitMessageCoalescer _commitCoalescer;
    private readonly Backoff _backoff;
    private readonly PeerConnector _connector;
    private readonly WorkerPool _workerPool;
    private readonly CancellationTokenSource _stopCancellation = new();
    private readonly AutoResetSignal _retrySignal = new();
    private readonly AutoResetSignal _drainEndedSignal = new();
    private volatile string? _unreachableReason;
    private long _unreachableSince;
    private bool _isOutageWarning;
    private HandshakeRefusal? _lastHandshakeRefusal;
    private readonly ConnectionDemandTracker _demandTracker;

    // Exists while there is a connection to a peer that accepts an urgent one.
    private volatile UrgentSender? _urgentSender;
    private long _takenBytes;

    // Held while Flush sends. Guards the five fields below; the first is also read without the lock. While a thread drains the queue, no other thread
    // touches the last three fields.
    private readonly Lock _sendLock = new();
    private volatile PeerConnection? _connection;
    private PeerConnection? _drainingConnection;

    // The buffers taken from the queue and not yet fully sent: progress and notice frames first, then portions. The first may be partly sent.
    private readonly Queue<OutgoingFrameBuffer> _pendingFrames = new();
    private OutgoingFrameBuffer _controlFrames = null!;
    private int _firstPendingFrameSentBytes;

    public PeerSender(
        TcpTransportOptions options, NodeId peer, EndPoint address, PeerConnector connector, SendQueueMemoryLimiter memoryLimiter,
        ITransportReceiver receiver,
        WorkerPool workerPool)
    {
        _workerPool = workerPool;
        _options = options;
        _peer = peer;
        PeerAddress = address;
        _receiver = receiver;
        _queue = new PeerSendQueue(memoryLimiter);
        // Use real time and not the configured clock, which an application's test may never advance.
        _commitCoalescer = new CommitMessageCoalescer(TimerThreadTimeProvider.Instance, FlushDelayedMessages);
        _backoff = Backoff.ForPeerReconnects(options.Seed ^ (ulong)peer.Value);
        _connector = connector;
        _demandTracker = new ConnectionDemandTracker(options.OnDemandConnectionIdleTimeout, options.Clock, () => workerPool.Enqueue(Run));
    }

    public EndPoint PeerAddress { get; }

    /// <summary>The state of the peer's incoming connections. It is kept when the peer's address changes.</summary>
    public InboundConnectionTracker InboundConnections { get; init; } = new();

    /// <summary>The log formats that the peer reported on the current connection, or null while there is none.</summary>
    /// <remarks>Read without the lock, because a holder of the lock must check the queue again afterwards; see <see cref="Flush"/>.</remarks>
    public LogFormatRange? PeerFormats => _connection?.PeerLogFormats;

    /// <summary>The peer's process number on the current connection, or 0 if there is no connection or the peer sent none.</summary>
    public long PeerProcessInstanceId => _connection?.PeerIdentity?.ProcessInstanceId ?? 0;

    /// <summary>Why the peer is unreachable. Null if it is reachable or that is not known yet.</summary>
    public string? UnreachableReason => _unreachableReason;

    /// <summary>Takes over the outage of the peer's previous address, so that trying several addresses is logged as one outage.</summary>
    public void ContinueOutageOf(PeerSender previous)
    {
        _unreachableSince = previous._unreachableSince;
        _isOutageWarning = previous._isOutageWarning;
        _unreachableReason = previous._unreachableReason;
    }

    /// <summary>Sends this member's updated statement, and closes the connection if the peer now turns out to belong to another cluster.</summary>
    public void ResendIdentity()
    {
        _queue.RequestIdentityUpdate();
        _urgentSender?.ResendIdentity();
        Flush();
        if (_connection is { } connection && _options.IdentityTracker?.FindClusterMismatch(_peer, connection.PeerIdentity) is { } mismatch)
            connection.Close(mismatch);
    }

    /// <summary>Called when <see cref="PeerFormats"/> has changed, from the sender's thread.</summary>
    public Action OnFormatsChanged { private get; init; } = static () => { };

    /// <inheritdoc cref="ConnectionDemandTracker.AllowConnecting"/>
    public void Start(bool isPermanent) => _demandTracker.AllowConnecting(isPermanent);

    /// <summary>Queues a message. When the queue is full the message is dropped and the peer reported unreachable.</summary>
    public void Send(Message message)
    {
        if (!_queue.TryAdd(message))
            _receiver.PeerUnreachable(_peer);
        else if (!_commitCoalescer.ShouldDelay(message))
            _queue.MarkReadyToSend();
        if (UrgentTraffic.Includes(message))
            FindSenderOfCopy()?.Send(message);
        _demandTracker.MarkNeeded();
    }

    public void AnnounceAppliedIndex(GroupId group, LogIndex applied) => _queue.SetAppliedIndex(group, applied);

    public void Send(MemberNotice message)
    {
        _queue.SetConfigurationAnnouncement(message);
        _demandTracker.MarkNeeded();
    }

    public void Send(RepairNotice message)
    {
        _queue.SetRepairMessage(message);
        _demandTracker.MarkNeeded();
    }

    public void Send(AttestationNotice message)
    {
        _queue.SetConsistencyCheckMessage(message);
        _demandTracker.MarkNeeded();
    }

    public void Send(GroupId group, ReadOnlyMemory<byte> datagram)
    {
        _queue.AddDatagram(group, datagram);
        _demandTracker.MarkNeeded();
    }

    /// <inheritdoc cref="IHostTransport.SendUrgentCopy"/>
    public void SendUrgentCopy(GroupId group, Func<ReadOnlyMemory<byte>> encodeDatagram) => FindSenderOfCopy()?.Send(group, encodeDatagram());

    /// <inheritdoc cref="BacklogDetector.DelayAt"/>
    public TimeSpan BacklogDelay => _urgentSender?.Backlog.DelayAt(ConnectionTime.Now) ?? TimeSpan.Zero;

    /// <summary>Sends what is queued without ever waiting for the socket.</summary>
    public void Flush()
    {
        // The lock's holder checks the queue again after releasing it, so anything that another thread adds meanwhile is not missed.
        while (_queue.NeedsFlush && _sendLock.TryEnter())
        {
            try
            {
                if (_connection is not { } connection || _drainingConnection is not null)
                    return;
                if (_queue.QueuedBytes <= InlineSendBytesMax && TrySendWithoutBlocking(connection))
                    continue;
                _drainingConnection = connection;
                _workerPool.Enqueue(this);
            }
            finally
            {
                _sendLock.Exit();
            }
        }
    }

    /// <summary>Skips the backoff, because the peer's own connection has just opened or closed.</summary>
    public void SkipReconnectBackoff() => _retrySignal.Set();

    /// <summary>Ends <see cref="Run"/>, because the node is no longer a peer or the transport is stopping.</summary>
    public void Dispose()
    {
        _queue.Close();
        _commitCoalescer.Dispose();
        _stopCancellation.Cancel();
    }

    /// <summary>Keeps the peer connected until this is disposed of, or until an on-demand connection has become idle.</summary>
    public void Run()
    {
        using CancellationTokenRegistration stopRegistration = _stopCancellation.Token.UnsafeRegister(
            static retrySignal => ((AutoResetSignal)retrySignal!).Set(), _retrySignal);
        while (!_stopCancellation.IsCancellationRequested)
        {
            if (_demandTracker.HasIdleTimedOut)
            {
                _unreachableReason = null;
                _demandTracker.OnThreadExited();
                return;
            }
            long attemptStartedAt = _options.Clock.GetTimestamp();
            string reason = ConnectAndSend();
            if (_stopCancellation.IsCancellationRequested || reason == NotNeededCloseReason)
                continue;
            _queue.Clear();
            if (_lastHandshakeRefusal is { IsPortClosed: true } && InboundConnections.AllowsEarlyElection)
                _receiver.PeerGone(_peer);
            if (_lastHandshakeRefusal is { IsPortClosed: true })
                _options.IdentityTracker?.RecordClosedPort(_peer);
            RecordOutage(reason);
            _receiver.PeerUnreachable(_peer);
            // The time that the attempt took counts toward the backoff.
            TimeSpan retryDelay = _backoff.NextDelay() - _options.Clock.GetElapsedTime(attemptStartedAt);
            if (retryDelay <= TimeSpan.Zero)
                continue;
            using ITimer timer = _options.Clock.CreateTimer(
                static retrySignal => ((AutoResetSignal)retrySignal!).Set(), _retrySignal, retryDelay, Timeout.InfiniteTimeSpan);
            _retrySignal.Wait();
        }
    }

    // Sends what Flush could not send without blocking.
    void IPoolWorkItem.Run()
    {
        PeerConnection connection = _drainingConnection!;
        try
        {
            DrainWithBlockingSends(connection);
        }
        catch (Exception e)
        {
            connection.Close(e.Message);
        }
        lock (_sendLock)
        {
            _drainingConnection = null;
            if (connection.CloseReason is not null)
                _connection = null;
        }
        _drainEndedSignal.Set();
        Flush();
    }

    // Called for all urgent traffic. Returns null if it needs no copy.
    private UrgentSender? FindSenderOfCopy()
    {
        if (_urgentSender is not { } urgentSender)
            return null;
        TimeSpan now = ConnectionTime.Now;
        if (urgentSender.Backlog.TryBeginEcho(Volatile.Read(ref _takenBytes) + _queue.QueuedBytes, now))
            _queue.RequestEcho();
        return urgentSender.OnUrgentTraffic(now) ? urgentSender : null;
    }

    // A peer is away in every start and rollout, and a joining node rejects the others until it has learned of them. Without Peers, it learns of
    // them from their first attempt. So an outage is a warning only if it persists, or if the peer gives another reason for a rejection.
    private void RecordOutage(string reason)
    {
        if (_unreachableReason is null)
            _unreachableSince = _options.Clock.GetTimestamp();
        bool isJoining = _lastHandshakeRefusal?.Code == HandshakeRefusalCode.NotAPeer
            && (_options.DiscoveryHandler is not null || reason != _unreachableReason);
        bool isRejected = _lastHandshakeRefusal
            is { WasSentByPeer: true } or { IsProtectionMismatch: true } or { Code: HandshakeRefusalCode.UnsupportedRelease } && !isJoining;
        bool isWarning = isRejected || _options.Clock.GetElapsedTime(_unreachableSince) >= _options.OutageWarningDelay;
        if (reason == _unreachableReason && isWarning == _isOutageWarning)
            return;
        (_unreachableReason, _isOutageWarning) = (reason, isWarning);
        if (isWarning)
            _options.ConnectionLog.PeerLost(_peer, PeerAddress, reason);
        else if (!isJoining)
            _options.ConnectionLog.PeerDisconnected(_peer, PeerAddress, reason);
    }

    // Returns why the connection ended, for the log.
    private string ConnectAndSend()
    {
        try
        {
            (PeerConnection? connection, _lastHandshakeRefusal) = _connector.TryConnect(
                _peer, PeerAddress, ConnectionPurpose.Messages, _stopCancellation.Token);
            if (connection is null)
                return _lastHandshakeRefusal!.TextWithAdvice;
            using PeerConnection ownedConnection = connection;
            using CancellationTokenRegistration registration =
                _stopCancellation.Token.UnsafeRegister(static state => ((PeerConnection)state!).Close(NotNeededCloseReason), connection);
            _options.IdentityTracker?.RecordOriginsDigest(_peer, connection.PeerIdentity);
            _options.ConnectionLog.PeerConnected(_peer, PeerAddress);
            _unreachableReason = null;
            _backoff.Reset();
            RunConnection(connection);
            return connection.CloseReason!;
        }
        catch (Exception e)
        {
            // Usually a network or peer failure. A bug ends only this connection, not the process.
            return e.Message;
        }
    }

    private void RunConnection(PeerConnection connection)
    {
        KeepaliveMonitor keepaliveMonitor = new(connection, _options.SilenceTimeout, SendKeepalive);
        using UrgentSender? urgentSender = connection.Format.SupportsUrgentConnection && _options.UrgentReceiver is not null
            ? new UrgentSender(_options, _peer, PeerAddress, _connector, _receiver, _workerPool)
            : null;
        connection.SetReceivePollCallback(() =>
        {
            urgentSender?.SendKeepaliveIfDue();
            if (_demandTracker.HasIdleTimedOut)
                connection.Close(NotNeededCloseReason);
            else
                keepaliveMonitor.CloseIfIdleOrSendKeepalive();
        });
        OnConnected(connection);
        _urgentSender = urgentSender;
        OnFormatsChanged();
        Flush();
        string reason = WaitForClose(connection, urgentSender);
        _urgentSender = null;
        lock (_sendLock)
            _connection = null;
        // Closing fails any send in progress. Wait for its thread to finish.
        connection.Close(reason);
        while (IsDraining())
            _drainEndedSignal.Wait();
        OnFormatsChanged();
    }

    // Returns why the connection ended.
    private static string WaitForClose(PeerConnection connection, UrgentSender? urgentSender)
    {
        try
        {
            FrameReadStatus status;
            do
            {
                status = FrameReader.Read(connection, connection.Format, ReturnedBodyBytesMax, out FrameKind kind, out _);
                if (status == FrameReadStatus.Done && kind == FrameKind.Echo)
                    urgentSender?.Backlog.OnEcho(ConnectionTime.Now);
            }
            while (status == FrameReadStatus.Done);
            if (status != FrameReadStatus.NeedMore)
                return FrameReader.DescribeFailure(status);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            if (e.GetBaseException() is SocketException { SocketErrorCode: not SocketError.ConnectionReset } socketError)
                return socketError.Message;
        }
        return "the peer closed the connection";
    }

    private void FlushDelayedMessages()
    {
        _queue.MarkReadyToSend();
        Flush();
    }

    private void SendKeepalive()
    {
        _queue.RequestKeepalive();
        Flush();
    }

    private bool IsDraining()
    {
        lock (_sendLock)
            return _drainingConnection is not null;
    }

    private void OnConnected(PeerConnection connection)
    {
        _queue.RequeueAppliedIndexes();
        lock (_sendLock)
        {
            // Drop the broken connection's pending buffers: they are in its format, and the first may have been partly sent.
            while (_pendingFrames.Count > 0)
                RemoveFirstPendingFrame();
            _controlFrames = new OutgoingFrameBuffer(connection.Format);
            _connection = connection;
        }
    }

    // Returns false if the socket did not accept everything.
    private bool TrySendWithoutBlocking(PeerConnection connection)
    {
        MoveQueuedToPendingFrames();
        while (_pendingFrames.TryPeek(out OutgoingFrameBuffer? firstFrame))
        {
            EndFrameIfOpen(firstFrame, connection);
            _firstPendingFrameSentBytes += connection.TrySend(firstFrame.WrittenMemory.Span[_firstPendingFrameSentBytes..]);
            if (_firstPendingFrameSentBytes < firstFrame.Length)
                return false;
            OnSent(firstFrame);
        }
        return !connection.HasUnsentBytes;
    }

    private void DrainWithBlockingSends(PeerConnection connection)
    {
        // First send the bytes that TLS has accepted but the socket has not.
        connection.Send([]);
        while (true)
        {
            while (_pendingFrames.TryPeek(out OutgoingFrameBuffer? firstFrame))
            {
                EndFrameIfOpen(firstFrame, connection);
                connection.Send(firstFrame.WrittenMemory.Span[_firstPendingFrameSentBytes..]);
                OnSent(firstFrame);
            }
            if (!_queue.NeedsFlush)
                return;
            MoveQueuedToPendingFrames();
        }
    }

    // Moves the queued items to _pendingFrames, which must be empty.
    private void MoveQueuedToPendingFrames()
    {
        IReadOnlyList<OutgoingFrameBuffer> messageFrames =
            _queue.TakeForSending(out IReadOnlyList<(GroupId Group, LogIndex Applied)> appliedIndexes, out MemberNotice[] announcements);
        // The statement goes first, so that the peer can check this member's cluster before it accepts the messages.
        if (_queue.TakeIdentityUpdateRequest() && _options.IdentityTracker is { } identityTracker)
            MemberIdentityInfo.AddFrame(_controlFrames, identityTracker.GetOwnIdentityToSend(_peer));
        if (appliedIndexes.Count > 0)
            AppliedIndexFrameCodec.AddFrame(_controlFrames, appliedIndexes);
        foreach (MemberNotice message in announcements)
            ConfigurationFrameCodec.AddFrame(_controlFrames, message);
        foreach (RepairNotice message in _queue.TakeRepairMessages())
            LogRepairFrameCodec.Add(_controlFrames, message);
        foreach (AttestationNotice message in _queue.TakeConsistencyCheckMessages())
            ConsistencyCheckFrameCodec.AddFrame(_controlFrames, message);
        foreach ((GroupId group, ReadOnlyMemory<byte> datagram) in _queue.TakeDatagrams())
            DatagramFrameCodec.AddFrame(_controlFrames, group, datagram.Span);
        if (_queue.TakeEchoRequest() && _controlFrames.Format.SupportsUrgentConnection)
            _controlFrames.AddFrame(FrameKind.Echo, []);
        if (_queue.TakeKeepaliveRequest() && _controlFrames.Length == 0 && messageFrames.Count == 0)
            _controlFrames.AddFrame(FrameKind.Keepalive, []);
        if (_controlFrames.Length > 0)
            _pendingFrames.Enqueue(_controlFrames);
        foreach (OutgoingFrameBuffer frame in messageFrames)
            _pendingFrames.Enqueue(frame);
        foreach (OutgoingFrameBuffer frame in _pendingFrames)
            Volatile.Write(ref _takenBytes, _takenBytes + frame.Length);
    }

    // Ending a frame takes time, so it is done only just before sending.
    private void EndFrameIfOpen(OutgoingFrameBuffer frames, PeerConnection connection)
    {
        if (frames.HasOpenFrame)
            frames.EndFrame(FrameKind.Messages, connection.Format, _options.CompressFromBytes);
    }

    private void OnSent(OutgoingFrameBuffer frames)
    {
        _receiver.Sent(_peer, frames.Length);
        RemoveFirstPendingFrame();
    }

    private void RemoveFirstPendingFrame()
    {
        OutgoingFrameBuffer firstFrame = _pendingFrames.Dequeue();
        _firstPendingFrameSentBytes = 0;
        if (firstFrame == _controlFrames)
            _controlFrames.Clear();
        else
            _queue.ReturnToPool(firstFrame);
    }
}
