using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Links;

/// <summary>
/// Finds out, once for all groups of a host, whether its links hold up their commits while other voters have faster ones. See
/// docs/internals/slow-leaders.md. Thread-safe.
/// </summary>
/// <remarks>It responds on the transport's threads, so that a busy loop or state machine does not look like a slow link.</remarks>
internal sealed class LinkMonitor
{
    // An election that follows a trial by more than this has another cause.
    private const int TakeoverElectionTimeouts = 10;

    // A number that is further behind belongs to another process of the leader.
    private const ulong LateTrialDistanceMax = 1 << 20;

    private readonly Lock _lock = new();
    private readonly ILinkHost _host;
    private readonly TimeSpan _tickInterval;
    private readonly TimeSpan _electionTimeout;
    private readonly LeaderLinkWatcher _watcher;
    private readonly Dictionary<NodeId, LinkTrial> _lastTrialByLeader = [];

    // Sent outside the lock, because a custom transport may deliver on the sender's thread.
    private readonly List<(NodeId To, LinkDatagram Datagram)> _outbox = [];
    private long _carriedBytes;

    public LinkMonitor(ILinkHost host, NodeId self, int electionTicks, TimeSpan tickInterval, long processInstanceId)
    {
        _host = host;
        Self = self;
        _tickInterval = tickInterval;
        _electionTimeout = tickInterval * electionTicks;
        _watcher = new LeaderLinkWatcher(self, electionTicks, _electionTimeout, processInstanceId);
    }

    private NodeId Self { get; }

    private TimeSpan Now => _host.Clock.GetElapsedTime(startingTimestamp: 0);

    private long Traffic => Volatile.Read(ref _carriedBytes) + _host.Transport.QueuedBytes;

    /// <summary>Records bytes that the host has sent or received. A successor would have to carry them too.</summary>
    public void CountBytes(long bytes) => Interlocked.Add(ref _carriedBytes, bytes);

    /// <summary>Measures the links to a group's voters for the next election timeout. The group's leader calls it.</summary>
    public void Watch(Configuration configuration)
    {
        // Without the transport's byte counts, overload could not be told from a narrow link.
        if (Volatile.Read(ref _carriedBytes) == 0)
            return;
        lock (_lock)
            _watcher.Watch(configuration, Now, Traffic, _outbox);
        SendOutbox();
    }

    /// <inheritdoc cref="LeaderLinkWatcher.HoldsUp"/>
    public bool HoldsUp(Configuration configuration)
    {
        lock (_lock)
            return _watcher.HoldsUp(configuration);
    }

    /// <summary>Called when this host has won an election. It measures the links' base latency before the writers' load arrives.</summary>
    public void OnElected(Configuration configuration)
    {
        lock (_lock)
        {
            if (_lastTrialByLeader.Values.MaxBy(static trial => trial.StartedAt) is { } lastTrial
                && Now - lastTrial.StartedAt < TakeoverElectionTimeouts * _electionTimeout)
            {
                _watcher.OnTakeover(lastTrial);
            }
        }
        Watch(configuration);
    }

    /// <summary>Returns <see cref="IHostTransport.BacklogDelayTo"/> in ticks.</summary>
    public long BacklogTicksTo(NodeId peer) => (long)(_host.Transport.BacklogDelayTo(peer) / _tickInterval);

    /// <summary>Lets a message pass the backlog of its connection, if there is one.</summary>
    public void SendUrgentCopy(TimeoutNow message) =>
        _host.Transport.SendUrgentCopy(message.To, LinkDatagram.Channel, () => new LinkDatagram.TimeoutNowCopy(message).Encode());

    public void Tick()
    {
        IReadOnlySet<(NodeId From, NodeId To)>? fasterLinks;
        lock (_lock)
            fasterLinks = _watcher.Tick(Now, Traffic, _outbox);
        SendOutbox();
        if (fasterLinks is not null)
            _host.PostFasterLinks(fasterLinks);
    }

    public void Receive(NodeId from, ReadOnlySpan<byte> bytes)
    {
        switch (LinkDatagram.Decode(bytes))
        {
            case LinkDatagram.Ping { IsResponse: false } ping:
                Send(from, ping with { IsResponse = true });
                break;
            case LinkDatagram.TrialRequest request when TryBeginTrial(from, request) is { } trial:
                // The trial takes the way of an entry, so a voter with a slow or hanging disk does not pass it.
                _host.RunAfterLogWrites(() => SendFirstChunks(trial));
                break;
            case LinkDatagram.TrialChunk { WaitsForDisk: true } chunk:
                _host.RunAfterLogWrites(() => Send(from, new LinkDatagram.TrialChunkReceipt(chunk.Trial)));
                break;
            case LinkDatagram.TrialChunk chunk:
                Send(from, new LinkDatagram.TrialChunkReceipt(chunk.Trial));
                break;
            case LinkDatagram.TimeoutNowCopy { Message: var message } when message.From == from:
                _host.PostUrgentCopy(message);
                break;
            case { } response:
                HandleResponse(from, response);
                break;
            default:
                break;
        }
    }

    // Returns null for a request that has already arrived on the other connection.
    private LinkTrial? TryBeginTrial(NodeId leader, LinkDatagram.TrialRequest request)
    {
        lock (_lock)
        {
            return _lastTrialByLeader.GetValueOrDefault(leader) is { } last && unchecked((ulong)(last.Number - request.Trial)) <= LateTrialDistanceMax
                ? null
                : _lastTrialByLeader[leader] = new LinkTrial(leader, request, Now);
        }
    }

    private void SendFirstChunks(LinkTrial trial)
    {
        lock (_lock)
            trial.Start(Self, _outbox);
        SendOutbox();
    }

    private void HandleResponse(NodeId from, LinkDatagram response)
    {
        lock (_lock)
        {
            if (response is LinkDatagram.Ping ping)
                _watcher.OnResponse(from, ping, Now);
            else if (response is LinkDatagram.FasterLink result)
                _watcher.OnFasterLink(from, result);
            else if (response is LinkDatagram.TrialChunkReceipt receipt)
                _lastTrialByLeader.Values.FirstOrDefault(trial => trial.Number == receipt.Trial)?.OnReceipt(from, Now, _outbox);
        }
        SendOutbox();
    }

    private void SendOutbox()
    {
        (NodeId To, LinkDatagram Datagram)[] datagrams;
        lock (_lock)
        {
            datagrams = _outbox.ToArray();
            _outbox.Clear();
        }
        foreach ((NodeId to, LinkDatagram datagram) in datagrams)
            Send(to, datagram);
    }

    private void Send(NodeId to, LinkDatagram datagram)
    {
        IHostTransport transport = _host.Transport;
        // These two use the leader's slow link, and are not part of the measurement.
        if (datagram is LinkDatagram.TrialRequest or LinkDatagram.FasterLink)
            transport.SendUrgentCopy(to, LinkDatagram.Channel, () => datagram.Encode());
        transport.SendDatagram(to, LinkDatagram.Channel, datagram.Encode());
        transport.Flush();
    }
}
