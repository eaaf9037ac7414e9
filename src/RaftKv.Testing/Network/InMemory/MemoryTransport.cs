using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.Network;

/// <summary>One member's end of a <see cref="MemoryNetwork"/>.</summary>
internal sealed class MemoryTransport : ITransport, IAsyncDisposable
{
    private readonly MemoryNetwork _network;
    private readonly TimeProvider _timeProvider;
    private readonly CancellationTokenSource _stopSource = new();
    private readonly Lock _lock = new();
    private readonly SortedList<GroupId, CancellationTokenSource> _fetchCancellations = [];
    private readonly List<Task> _tasks = [];
    private volatile SortedList<NodeId, MemoryLink> _links = [];
    private volatile Dictionary<NodeId, LogFormatRange> _peerFormats = [];
    private volatile EndPoint? _advertisedAddress;

    internal MemoryTransport(
        MemoryNetwork network, NodeId self, ITransportReceiver receiver, ISnapshotSource? snapshots, TimeProvider time)
    {
        _network = network;
        _timeProvider = time;
        Self = self;
        Receiver = receiver;
        Snapshots = new MemorySnapshotRegistry(snapshots, time);
    }

    /// <summary>The member's ID.</summary>
    public NodeId Self { get; }

    internal ITransportReceiver Receiver { get; }

    internal MemorySnapshotRegistry Snapshots { get; }

    internal EndPoint AdvertisedAddress => _advertisedAddress ?? MemoryNetwork.AddressOf(Self);

    /// <inheritdoc/>
    public bool KeepsMessages => false;

    /// <inheritdoc/>
    /// <value>The formats that the open, reachable peers report in <see cref="ITransportReceiver.Formats"/>.</value>
    public IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats
    {
        get
        {
            Dictionary<NodeId, LogFormatRange> currentFormats = [];
            foreach (NodeId peer in _links.Keys)
            {
                if (_network.FindReachable(Self, peer)?.Receiver.Formats is { } formats)
                    currentFormats.Add(peer, formats);
            }
            Dictionary<NodeId, LogFormatRange> cachedFormats = _peerFormats;
            return currentFormats.Count == cachedFormats.Count && currentFormats.All(cachedFormats.Contains)
                ? cachedFormats
                : _peerFormats = currentFormats;
        }
    }

    /// <inheritdoc/>
    public void Send(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        if (_links.TryGetValue(message.To, out MemoryLink? link))
            link.Send(message);
    }

    /// <inheritdoc/>
    public void Announce(GroupId group, LogIndex applied)
    {
        foreach (MemoryLink link in _links.Values)
            link.EnqueueNotification(member => member.Receiver.PeerApplied(Self, group, applied));
    }

    /// <inheritdoc/>
    public void SendMembers(NodeId to, MemberNotice notice)
    {
        if (_links.TryGetValue(to, out MemoryLink? link))
            link.EnqueueNotification(member => member.Receiver.MembersHeard(Self, notice));
    }

    /// <inheritdoc/>
    public void SendRepair(NodeId to, RepairNotice notice)
    {
        if (_links.TryGetValue(to, out MemoryLink? link))
            link.EnqueueNotification(member => member.Receiver.RepairHeard(Self, notice));
    }

    /// <inheritdoc/>
    public void SendAttestation(NodeId to, AttestationNotice notice)
    {
        if (_links.TryGetValue(to, out MemoryLink? link))
            link.EnqueueNotification(member => member.Receiver.AttestationHeard(Self, notice));
    }

    /// <inheritdoc/>
    public void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (_links.TryGetValue(to, out MemoryLink? link))
            link.EnqueueNotification(member => member.Receiver.DatagramHeard(Self, group, datagram));
    }

    /// <inheritdoc/>
    public void Flush()
    {
        // Nothing is buffered.
    }

    /// <inheritdoc/>
    public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
    {
        ArgumentNullException.ThrowIfNull(peers);
        lock (_lock)
        {
            if (_stopSource.IsCancellationRequested)
                return;
            _advertisedAddress = peers.GetValueOrDefault(Self);
            SortedList<NodeId, MemoryLink> newLinks = [];
            foreach (NodeId peer in peers.Keys.Where(peer => peer != Self))
            {
                if (!_links.TryGetValue(peer, out MemoryLink? link))
                {
                    link = new MemoryLink(_network, this, peer);
                    MemoryLink startedLink = link;
                    _tasks.Add(Task.Run(() => startedLink.RunAsync(_stopSource.Token)));
                }
                newLinks.Add(peer, link);
            }
            foreach (MemoryLink removedLink in _links.Values.Except(newLinks.Values))
                removedLink.Close();
            _links = newLinks;
            _tasks.RemoveAll(task => task.IsCompleted);
        }
    }

    /// <inheritdoc/>
    public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        lock (_lock)
        {
            StopFetching(group);
            if (!_stopSource.IsCancellationRequested)
            {
                CancellationTokenSource fetchCancellation = CancellationTokenSource.CreateLinkedTokenSource(_stopSource.Token);
                _fetchCancellations[group] = fetchCancellation;
                MemorySnapshotFetch fetch = new(_network, this, group, order, sink, _timeProvider);
                _tasks.Add(Task.Run(() => fetch.RunAsync(fetchCancellation.Token)));
                return;
            }
        }
        sink.Abort("the transport has stopped");
    }

    /// <inheritdoc/>
    public void StopFetching(GroupId group)
    {
        lock (_lock)
        {
            if (_fetchCancellations.Remove(group, out CancellationTokenSource? fetchCancellation))
                _ = fetchCancellation.CancelAsync();
        }
    }

    /// <summary>Removes the member from the network, and cancels its pending sends and fetches.</summary>
    public async ValueTask DisposeAsync()
    {
        _network.RemoveTransport(this);
        Task[] tasks;
        lock (_lock)
        {
            _ = _stopSource.CancelAsync();
            tasks = [.. _tasks];
        }
        await Task.WhenAll(tasks).ConfigureAwait(false);
        Snapshots.Dispose();
    }

    internal bool IsPeer(NodeId member) => _links.ContainsKey(member);
}
