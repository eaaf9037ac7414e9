using System.Net;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// Sends copies of <see cref="UrgentTraffic"/> to one peer on a second connection. It lives only as long as the main connection, whose failures are
/// the only ones that the node learns of. Thread-safe.
/// </summary>
/// <remarks>One thread connects and writes. The peer sends nothing, so a closed connection shows at the second write after its end.</remarks>
internal sealed class UrgentSender(
    TcpTransportOptions options, NodeId peer, EndPoint address, PeerConnector connector, ITransportReceiver receiver, WorkerPool workerPool)
    : IDisposable
{
    // Finds a closed connection before it is needed, and keeps a proxy from closing an idle one.
    private static readonly TimeSpan KeepaliveInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelayMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromSeconds(5);

    private readonly PeerSendQueue _queue = new(new SendQueueMemoryLimiter(UrgentTraffic.QueueBytesMax));
    private readonly DatagramCopyBudget _datagramBudget = new();
    private readonly CancellationTokenSource _stopCancellation = new();
    private readonly AutoResetSignal _workSignal = new();
    private readonly Lock _lock = new();
    private TimeSpan? _firstTrafficAt;
    private TimeSpan _keepaliveRequestedAt;
    private volatile bool _hasStarted;
    private volatile bool _isConnected;

    /// <summary>Judges the main connection.</summary>
    public BacklogDetector Backlog { get; } = new(options.ElectionTimeout);

    /// <summary>Records urgent traffic on the main connection, and returns whether it needs a copy.</summary>
    public bool OnUrgentTraffic(TimeSpan now)
    {
        bool isBackedUp = Backlog.IsBackedUp(now);
        if (!_hasStarted)
            StartIfDue(isBackedUp, now);
        return isBackedUp && _isConnected;
    }

    /// <summary>Queues a copy, or drops it if the queue is full.</summary>
    public void Send(Message message)
    {
        if (_queue.TryAdd(message))
            _workSignal.Set();
    }

    /// <inheritdoc cref="Send(Message)"/>
    public void Send(GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (!_datagramBudget.TrySpend(datagram.Length, ConnectionTime.Now))
            return;
        _queue.AddDatagram(group, datagram);
        _workSignal.Set();
    }

    public void ResendIdentity()
    {
        _queue.RequestIdentityUpdate();
        _workSignal.Set();
    }

    /// <summary>Called regularly by the main connection's reader.</summary>
    public void SendKeepaliveIfDue()
    {
        TimeSpan now = ConnectionTime.Now;
        if (now - _keepaliveRequestedAt < KeepaliveInterval)
            return;
        _keepaliveRequestedAt = now;
        _queue.RequestKeepalive();
        _workSignal.Set();
    }

    public void Dispose()
    {
        _queue.Close();
        _stopCancellation.Cancel();
        _workSignal.Set();
    }

    // A handshake takes several round trips, so it should precede a backlog. But a single election, or a connection that is open only briefly,
    // is not worth a second one.
    private void StartIfDue(bool isBackedUp, TimeSpan now)
    {
        lock (_lock)
        {
            if (_hasStarted || (now - (_firstTrafficAt ??= now) < options.ElectionTimeout && !isBackedUp))
                return;
            _hasStarted = true;
        }
        workerPool.Enqueue(Run);
    }

    private void Run()
    {
        Backoff backoff = new(RetryDelayMin, RetryDelayMax);
        CancellationToken stopping = _stopCancellation.Token;
        while (!stopping.IsCancellationRequested)
        {
            string? failure = ConnectAndSend(backoff, stopping);
            InterruptibleDelay.Wait(backoff.NextDelay(), options.Clock, stopping);
            // If the peer has stopped, the main connection has ended meanwhile, and reports that.
            if (failure is not null && !stopping.IsCancellationRequested)
                options.ConnectionLog.PeerDisconnected(peer, address, $"only its urgent connection has failed: {failure}");
        }
    }

    // Returns why the connection failed, or null if it is no longer needed.
    private string? ConnectAndSend(Backoff backoff, CancellationToken stopping)
    {
        try
        {
            (PeerConnection? connection, string reason) = connector.Connect(peer, address, ConnectionPurpose.UrgentMessages, stopping);
            if (connection is null)
                return reason;
            using PeerConnection ownedConnection = connection;
            using CancellationTokenRegistration registration =
                stopping.UnsafeRegister(static state => ((PeerConnection)state!).Close("its main connection has ended"), connection);
            backoff.Reset();
            _isConnected = true;
            for (OutgoingFrameBuffer frames = new(connection.Format); !stopping.IsCancellationRequested; _workSignal.Wait())
                SendQueued(connection, frames);
            return null;
        }
        catch (Exception e)
        {
            // Usually a network or peer failure. A bug ends only this connection, not the process.
            return e.Message;
        }
        finally
        {
            _isConnected = false;
            _queue.Clear();
        }
    }

    private void SendQueued(PeerConnection connection, OutgoingFrameBuffer frames)
    {
        IReadOnlyList<OutgoingFrameBuffer> messageFrames = _queue.TakeForSending(out _, out _);
        try
        {
            // The statement goes first, as on the main connection. Otherwise the peer could accept a heartbeat's sender by its former origins.
            if (_queue.TakeIdentityUpdateRequest() && options.IdentityTracker is { } identityTracker)
                MemberIdentityInfo.AddFrame(frames, identityTracker.GetOwnIdentityToSend(peer));
            if (_queue.TakeKeepaliveRequest())
                frames.AddFrame(FrameKind.Keepalive, []);
            Write(connection, frames);
            foreach (OutgoingFrameBuffer messageFrame in messageFrames)
            {
                messageFrame.EndFrame(FrameKind.Messages, connection.Format, compressionThresholdBytes: int.MaxValue);
                Write(connection, messageFrame);
            }
            frames.Clear();
            foreach ((GroupId group, ReadOnlyMemory<byte> datagram) in _queue.TakeDatagrams())
                DatagramFrameCodec.AddFrame(frames, group, datagram.Span);
            Write(connection, frames);
            frames.Clear();
        }
        finally
        {
            foreach (OutgoingFrameBuffer messageFrame in messageFrames)
                _queue.ReturnToPool(messageFrame);
        }
    }

    private void Write(PeerConnection connection, OutgoingFrameBuffer frames)
    {
        if (frames.Length == 0)
            return;
        connection.Send(frames.WrittenMemory.Span);
        receiver.Sent(peer, frames.Length);
    }
}
