using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// Stands between a host and the application's <see cref="ITransport"/>, in both directions. It adds the handshake and the membership requests of the
/// TCP transport, as datagrams, and blocks the traffic with members of other clusters or unsupported releases. Thread-safe.
/// </summary>
internal sealed class CustomTransportAdapter : IHostTransport, ITransportReceiver, IMembershipForwarder, IAsyncDisposable
{
    private const int HelloRoundsPerElectionTimeout = 3;

    private readonly ITransportReceiver _receiver;
    private readonly ITransport _transport;
    private readonly ListeningClock _listeningClock;
    private readonly DatagramHandshake _handshake;
    private readonly DatagramMembershipClient _membershipClient;
    private readonly DatagramMembershipServer _membershipServer;
    private readonly Scheduler _scheduler;
    private readonly int _ticksPerRound;
    private long _tickCount;

    // Nothing is accepted before the start, because the host may not have read its cluster identity yet.
    private volatile bool _isRunning;

    /// <param name="options">The host's settings and services.</param>
    /// <param name="receiver">Receives what is accepted.</param>
    /// <param name="openTransport">Opens the application's transport with a receiver.</param>
    public CustomTransportAdapter(CustomTransportOptions options, ITransportReceiver receiver, Func<ITransportReceiver, ITransport> openTransport)
    {
        (_receiver, _scheduler) = (receiver, options.Scheduler);
        _ticksPerRound = Math.Max(1, options.ElectionTicks / HelloRoundsPerElectionTimeout);
        _listeningClock = new ListeningClock(options.Stamps, options.TickInterval, options.ElectionTimeout);
        _handshake = new DatagramHandshake(options, _listeningClock, SendControl);
        _membershipClient = new DatagramMembershipClient(_handshake, SendControl, firstRequestId: options.Stamps.Now);
        _membershipServer = new DatagramMembershipServer(options, SendControl);
        _transport = openTransport(this);
    }

    public bool KeepsMessages => _transport.KeepsMessages;

    public IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => _transport.PeerFormats;

    public bool HasPeerWithoutLeaseReads => _transport.HasPeerWithoutLeaseReads;

    public IMembershipForwarder MembershipForwarder => this;

    public LogFormatRange? Formats => _receiver.Formats;

    /// <summary>Greets the peers, and starts to accept what they send.</summary>
    public void Start()
    {
        _isRunning = true;
        _handshake.GreetNewPeers();
    }

    public void Tick()
    {
        _listeningClock.Tick();
        if (++_tickCount % _ticksPerRound != 0)
        {
            _handshake.GreetNewPeers();
            return;
        }
        _handshake.RunRound(_transport.PeerFormats);
        _membershipClient.RepeatPendingRequests();
        _membershipServer.ForgetExpiredRequests();
    }

    /// <inheritdoc cref="IDriverHost.MayLackLeaseReads"/>
    public bool MayLackLeaseReads(NodeId node) => _handshake.FindPeer(node) is not { HasLeaseReads: true };

    /// <inheritdoc cref="DatagramHandshake.DescribeUnreachablePeers"/>
    public string DescribeUnreachablePeers() => _handshake.DescribeUnreachablePeers();

    public bool CanForwardTo(NodeId member) => _handshake.FindPeer(member) is not { IgnoresRequests: true };

    public Task<MembershipCallResult> SendMembershipRequestAsync(
        NodeId member, EndPoint address, MembershipRequest request, CancellationToken token) => _membershipClient.SendAsync(member, request, token);

    public void Send(Message message)
    {
        if (_handshake.PrepareToSend(message.To))
            _transport.Send(message);
    }

    public void SendMembers(NodeId to, MemberNotice notice)
    {
        if (_handshake.PrepareToSend(to) || _handshake.RunsUnsupportedRelease(to))
            _transport.SendMembers(to, notice);
    }

    public void SendRepair(NodeId to, RepairNotice notice)
    {
        if (_handshake.PrepareToSend(to))
            _transport.SendRepair(to, notice);
    }

    public void SendAttestation(NodeId to, AttestationNotice notice)
    {
        if (_handshake.PrepareToSend(to))
            _transport.SendAttestation(to, notice);
    }

    public void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (_handshake.PrepareToSend(to))
            _transport.SendDatagram(to, group, datagram);
    }

    public void Announce(GroupId group, LogIndex applied) => _transport.Announce(group, applied);

    public void Flush() => _transport.Flush();

    // New peers are greeted later, because the caller holds a lock that a transport's immediate response could need.
    public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
    {
        _handshake.UpdatePeers(peers.Keys);
        _transport.UpdatePeers(peers);
    }

    public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink) => _transport.FetchSnapshot(group, order, sink);

    public void StopFetching(GroupId group) => _transport.StopFetching(group);

    public ValueTask ReceiveAsync(IReadOnlyList<Message> messages, CancellationToken stopping) =>
        messages.Count > 0 && Accept(messages[0].From) ? _receiver.ReceiveAsync(messages, stopping) : ValueTask.CompletedTask;

    public void PeerApplied(NodeId peer, GroupId group, LogIndex applied)
    {
        if (Accept(peer))
            _receiver.PeerApplied(peer, group, applied);
    }

    public void MembersHeard(NodeId from, MemberNotice notice)
    {
        if (Accept(from) || (_isRunning && _handshake.RunsUnsupportedRelease(from)))
            _receiver.MembersHeard(from, notice);
    }

    public void RepairHeard(NodeId from, RepairNotice notice)
    {
        if (Accept(from))
            _receiver.RepairHeard(from, notice);
    }

    public void AttestationHeard(NodeId from, AttestationNotice notice)
    {
        if (Accept(from))
            _receiver.AttestationHeard(from, notice);
    }

    public void DatagramHeard(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (ControlDatagram.Decode(group, datagram) is { } controlDatagram)
            ReceiveControl(from, controlDatagram);
        else if (Accept(from))
            _receiver.DatagramHeard(from, group, datagram);
    }

    public void Knocked(NodeId node, EndPoint address)
    {
        _receiver.Knocked(node, address);
        _handshake.GreetNewPeers();
    }

    public void ConnectionRefused() => _receiver.ConnectionRefused();

    public void PeerUnreachable(NodeId peer) => _receiver.PeerUnreachable(peer);

    public void PeerGone(NodeId peer) => _receiver.PeerGone(peer);

    public void Sent(NodeId peer, int bytes) => _receiver.Sent(peer, bytes);

    public void Received(NodeId peer, long bytes) => _receiver.Received(peer, bytes);

    public ValueTask DisposeAsync()
    {
        _isRunning = false;
        _membershipClient.Close();
        if (_transport is IAsyncDisposable transport)
            return transport.DisposeAsync();
        (_transport as IDisposable)?.Dispose();
        return ValueTask.CompletedTask;
    }

    private bool Accept(NodeId from) => _isRunning && _handshake.Accept(from);

    private void SendControl(NodeId to, ControlDatagram datagram)
    {
        if (!_isRunning)
            return;
        _transport.SendDatagram(to, ControlDatagram.Channel, datagram.Encode());
        _transport.Flush();
    }

    private void ReceiveControl(NodeId from, ControlDatagram datagram)
    {
        if (!_isRunning)
            return;
        // The thread belongs to the transport. The caller of a membership change must not continue on it.
        using DedicatedThreadContext.SynchronizationContextScope scope = _scheduler.MarkAsLibraryThread();
        if (datagram.Kind is ControlDatagramKind.Hello or ControlDatagramKind.Welcome)
            _handshake.OnGreeting(from, datagram);
        else if (datagram.Kind == ControlDatagramKind.MembershipRequest && Accept(from))
            _membershipServer.OnRequest(from, datagram);
        else if (datagram.Kind == ControlDatagramKind.MembershipResponse)
            _membershipClient.OnResponse(from, datagram);
    }
}
