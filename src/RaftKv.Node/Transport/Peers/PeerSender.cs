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
/// thread that may block. Only one of the two holds the connection at a time. The connecting thread reads. Only keepalives arrive, so it detects a
/// closed connection immediately and an unreachable peer soon (<see cref="Keepalive"/>).
/// </remarks>
internal sealed class PeerSender : IPoolWork, IDisposable
{
    // Longer queues go to a thread that may block, so that the flushing thread is not delayed.
    private const int InlineBytesMax = 64 * 1024;

    private const string Unneeded = "it is no longer needed";

    private readonly TcpTransportOptions _options;
    private readonly NodeId _peer;
    private readonly ITransportReceiver _receiver;
    private readonly PeerQueue _queue;
    private readonly CommitDelay _commitDelay;
    private readonly Backoff _backoff;
    private readonly Connector _connector;
    private readonly WorkerPool _threads;
    private readonly CancellationTokenSource _end = new();
    private readonly Signal _retryNow = new();
    private readonly Signal _drainEnded = new();
    private volatile string? _outage;
    private long _outageSince;
    private bool _isOutageLogged;
    private bool _wasConnected;
    private Refusal? _refusal;
    private readonly ConnectionDemand _demand;

    // Held while Flush sends. Guards the five fields below, of which the first is also read without it. While a thread drains the queue, no other
    // thread touches the last three.
    private readonly Lock _sending = new();
    private volatile Connection? _connected;
    private Connection? _drained;

    // The buffers taken from the queue and not yet fully sent: progress and notice frames first, then portions. The first may be partly sent.
    private readonly Queue<FrameBuffer> _pending = new();
    private FrameBuffer _controlFrames = null!;
    private int _sentBytes;

    public PeerSender(
        TcpTransportOptions options, NodeId peer, EndPoint address, Connector connector, QueueBudget room, ITransportReceiver receiver,
        WorkerPool threads)
    {
        _threads = threads;
        _options = options;
        _peer = peer;
        Address = address;
        _receiver = receiver;
        _queue = new PeerQueue(room);
        // Not by the clock of the options: an application's test may never advance it.
        _commitDelay = new CommitDelay(ThreadTime.Instance, SendDelayed);
        _backoff = Backoff.ForMembers(options.Seed ^ (ulong)peer.Value);
        _connector = connector;
        _demand = new ConnectionDemand(options.IdleTimeout, options.Clock, () => threads.Add(Run));
    }

    public EndPoint Address { get; }

    /// <summary>The state of the peer's incoming connections. It is kept when the peer's address changes.</summary>
    public InboundPeer Inbound { get; init; } = new();

    /// <summary>The log formats that the peer reported on the current connection, or null while there is none.</summary>
    /// <remarks>Read without the lock, because a holder of the lock must check the queue again afterwards; see <see cref="Flush"/>.</remarks>
    public LogFormatRange? Formats => _connected?.PeerFormats;

    /// <summary>The peer's process number on the current connection, or 0 if there is no connection or the peer sent none.</summary>
    public long PeerRun => _connected?.PeerStatement?.Run ?? 0;

    /// <summary>Why the peer is unreachable. Null if it is reachable or that is not known yet.</summary>
    public string? Outage => _outage;

    /// <summary>Sends this member's updated statement, and closes the connection if the peer now turns out to belong to another cluster.</summary>
    public void StateAnew()
    {
        _queue.SetStatement();
        Flush();
        if (_connected is { } connection && _options.Register?.Judge(_peer, connection.PeerStatement) is { } foreign)
            connection.Close(foreign);
    }

    /// <summary>Called when <see cref="Formats"/> has changed, from the sender's thread.</summary>
    public Action FormatsChanged { private get; init; } = static () => { };

    /// <summary>Called on the sender's thread when a new connection has replaced a broken one, if the peer has no keepalive.</summary>
    public Action Reconnected { private get; init; } = static () => { };

    /// <inheritdoc cref="ConnectionDemand.Begin"/>
    public void Start(bool isStanding) => _demand.Begin(isStanding);

    /// <summary>Queues a message. When the queue is full the message is dropped and the peer reported unreachable.</summary>
    public void Send(Message message)
    {
        if (!_queue.TryAdd(message))
            _receiver.PeerUnreachable(_peer);
        else if (!_commitDelay.Delays(message))
            _queue.MakeDue();
        _demand.Note();
    }

    public void Announce(GroupId group, LogIndex applied) => _queue.SetApplied(group, applied);

    public void Tell(MemberNotice notice)
    {
        _queue.SetNotice(notice);
        _demand.Note();
    }

    public void Tell(RepairNotice notice)
    {
        _queue.SetRepair(notice);
        _demand.Note();
    }

    public void Tell(AttestationNotice notice)
    {
        _queue.SetAttestation(notice);
        _demand.Note();
    }

    public void Tell(GroupId group, ReadOnlyMemory<byte> datagram)
    {
        _queue.AddDatagram(group, datagram);
        _demand.Note();
    }

    /// <summary>Sends what is queued without ever waiting for the socket.</summary>
    public void Flush()
    {
        // The lock's holder checks the queue again after releasing it, so anything that another thread adds meanwhile is not missed.
        while (_queue.IsDue && _sending.TryEnter())
        {
            try
            {
                if (_connected is not { } connection || _drained is not null)
                    return;
                if (_queue.Bytes <= InlineBytesMax && TrySendAtOnce(connection))
                    continue;
                _drained = connection;
                _threads.Add(this);
            }
            finally
            {
                _sending.Exit();
            }
        }
    }

    /// <summary>Skips the backoff, because the peer's own connection has just opened or closed.</summary>
    public void RetryNow() => _retryNow.Set();

    /// <summary>Ends <see cref="Run"/>, because the node is no longer a peer or the transport is stopping.</summary>
    public void Dispose()
    {
        _queue.Close();
        _commitDelay.Dispose();
        _end.Cancel();
    }

    /// <summary>Keeps the peer connected until this is disposed of, or until an on-demand connection has become idle.</summary>
    public void Run()
    {
        using CancellationTokenRegistration wake = _end.Token.UnsafeRegister(static retry => ((Signal)retry!).Set(), _retryNow);
        while (!_end.IsCancellationRequested)
        {
            if (_demand.IsOver)
            {
                _outage = null;
                _demand.End();
                return;
            }
            long begunAt = _options.Clock.GetTimestamp();
            string reason = ConnectAndSend();
            if (_end.IsCancellationRequested || reason == Unneeded)
                continue;
            _queue.Clear();
            if (_refusal is { IsPortClosed: true } && Inbound.MayBeGone)
                _receiver.PeerGone(_peer);
            NoteOutage(reason);
            _receiver.PeerUnreachable(_peer);
            // The time that the attempt took counts toward the backoff.
            TimeSpan pause = _backoff.Next() - _options.Clock.GetElapsedTime(begunAt);
            if (pause <= TimeSpan.Zero)
                continue;
            using ITimer timer = _options.Clock.CreateTimer(static retry => ((Signal)retry!).Set(), _retryNow, pause, Timeout.InfiniteTimeSpan);
            _retryNow.Wait();
        }
    }

    // Sends what Flush left.
    void IPoolWork.Run()
    {
        Connection connection = _drained!;
        try
        {
            Drain(connection);
        }
        catch (Exception e)
        {
            connection.Close(e.Message);
        }
        lock (_sending)
        {
            _drained = null;
            if (connection.CloseReason is not null)
                _connected = null;
        }
        _drainEnded.Set();
        Flush();
    }

    // With Peers, a joining replica rejects the others until it has learned of them. That is logged only if it persists.
    private void NoteOutage(string reason)
    {
        if (reason != _outage)
            (_outageSince, _isOutageLogged) = (_options.Clock.GetTimestamp(), false);
        _outage = reason;
        bool isExpected = _options.Discovery is not null && _refusal?.Code == RefusalCode.NotAPeer
            && _options.Clock.GetElapsedTime(_outageSince) < _options.HandshakeTimeout;
        if (_isOutageLogged || isExpected)
            return;
        _isOutageLogged = true;
        _options.Journal.PeerLost(_peer, Address, reason);
    }

    // Returns why the connection ended, for the log.
    private string ConnectAndSend()
    {
        try
        {
            (Connection? connection, _refusal) = _connector.TryConnect(_peer, Address, ConnectionPurpose.Messages, _end.Token);
            if (connection is null)
                return _refusal!.Text;
            using Connection owned = connection;
            using CancellationTokenRegistration end =
                _end.Token.UnsafeRegister(static ended => ((Connection)ended!).Close(Unneeded), connection);
            _options.Journal.PeerConnected(_peer, Address);
            _outage = null;
            _backoff.Reset();
            Serve(connection);
            return connection.CloseReason!;
        }
        catch (Exception e)
        {
            // Usually a network or peer failure. A bug ends only this connection, not the process.
            return e.Message;
        }
    }

    private void Serve(Connection connection)
    {
        Keepalive? keepalive = connection.Format.HasKeepalive ? new Keepalive(connection, _options.SilenceTimeout, SendKeepalive) : null;
        connection.WhileReceiving(() =>
        {
            if (_demand.IsOver)
                connection.Close(Unneeded);
            else
                keepalive?.Check();
        });
        if (keepalive is null)
            connection.ProbeByKernel(_options.SilenceTimeout);
        if (_wasConnected && keepalive is null)
            Reconnected();
        _wasConnected = true;
        Connected(connection);
        FormatsChanged();
        Flush();
        string reason = WaitForClose(connection);
        lock (_sending)
            _connected = null;
        // Closing fails any send in progress. Wait for its thread to finish.
        connection.Close(reason);
        while (IsDrained())
            _drainEnded.Wait();
        FormatsChanged();
    }

    // Returns why the connection ended.
    private static string WaitForClose(Connection connection)
    {
        try
        {
            while (connection.Receive())
                connection.Arrived.Take(connection.Arrived.All.Length);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            if (e.GetBaseException() is SocketException { SocketErrorCode: not SocketError.ConnectionReset } broken)
                return broken.Message;
        }
        return "the peer closed the connection";
    }

    private void SendDelayed()
    {
        _queue.MakeDue();
        Flush();
    }

    private void SendKeepalive()
    {
        _queue.SetKeepalive();
        Flush();
    }

    private bool IsDrained()
    {
        lock (_sending)
            return _drained is not null;
    }

    private void Connected(Connection connection)
    {
        _queue.RepeatApplied();
        lock (_sending)
        {
            // Drop the broken connection's pending buffers: they are in its format, and the first may have been partly sent.
            while (_pending.Count > 0)
                RemoveFirstPending();
            _controlFrames = new FrameBuffer(connection.Format);
            _connected = connection;
        }
    }

    // Returns false if the socket did not accept everything.
    private bool TrySendAtOnce(Connection connection)
    {
        TakeQueued();
        while (_pending.TryPeek(out FrameBuffer? first))
        {
            Finish(first, connection);
            _sentBytes += connection.TrySend(first.Written.Span[_sentBytes..]);
            if (_sentBytes < first.Length)
                return false;
            Sent(first);
        }
        return !connection.HasUnsent;
    }

    private void Drain(Connection connection)
    {
        // First send the bytes that TLS has accepted but the socket has not.
        connection.Send([]);
        while (true)
        {
            while (_pending.TryPeek(out FrameBuffer? first))
            {
                Finish(first, connection);
                connection.Send(first.Written.Span[_sentBytes..]);
                Sent(first);
            }
            if (!_queue.IsDue)
                return;
            TakeQueued();
        }
    }

    // Moves the queued items to _pending, which must be empty.
    private void TakeQueued()
    {
        IReadOnlyList<FrameBuffer> portions =
            _queue.Take(out IReadOnlyList<(GroupId Group, LogIndex Applied)> progress, out MemberNotice[] notices);
        // The statement goes first, so that the peer can check this member's cluster before it accepts the messages.
        if (_queue.TakeStatement() && _controlFrames.Format.HasStatement && _options.Register is { } register)
            MemberStatement.Add(_controlFrames, register.StatementTo(_peer));
        if (progress.Count > 0)
            ProgressFrame.Add(_controlFrames, progress);
        foreach (MemberNotice notice in notices)
            MembersFrame.Add(_controlFrames, notice);
        foreach (RepairNotice notice in _queue.TakeRepairs())
        {
            if (_controlFrames.Format.HasRepair)
                RepairFrame.Add(_controlFrames, notice);
        }
        foreach (AttestationNotice notice in _queue.TakeAttestations())
        {
            if (_controlFrames.Format.HasAttestation)
                AttestationFrame.Add(_controlFrames, notice);
        }
        foreach ((GroupId group, ReadOnlyMemory<byte> datagram) in _queue.TakeDatagrams())
        {
            if (_controlFrames.Format.HasDatagrams)
                DatagramFrame.Add(_controlFrames, group, datagram.Span);
        }
        if (_queue.TakeKeepalive() && _controlFrames.Format.HasKeepalive && _controlFrames.Length == 0 && portions.Count == 0)
            _controlFrames.Add(FrameKind.Keepalive, []);
        if (_controlFrames.Length > 0)
            _pending.Enqueue(_controlFrames);
        foreach (FrameBuffer portion in portions)
            _pending.Enqueue(portion);
    }

    // Ending a frame takes time, so it is done only just before sending.
    private void Finish(FrameBuffer frames, Connection connection)
    {
        if (frames.IsOpen)
            frames.End(FrameKind.Messages, connection.Format, _options.CompressFromBytes);
    }

    private void Sent(FrameBuffer frames)
    {
        _receiver.Sent(_peer, frames.Length);
        RemoveFirstPending();
    }

    private void RemoveFirstPending()
    {
        FrameBuffer first = _pending.Dequeue();
        _sentBytes = 0;
        if (first == _controlFrames)
            _controlFrames.Clear();
        else
            _queue.GiveBack(first);
    }
}
