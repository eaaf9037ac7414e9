using System.Buffers;
using RaftKv.Diagnostics;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Links;
using RaftKv.Node.Notices;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Network;

/// <summary>
/// Carries messages between simulated members in virtual time. It can lose, duplicate, delay and reorder messages, and cut links in one or both
/// directions. Every message is encoded in the wire format.
/// </summary>
internal sealed class SimulatedNetwork
{
    // The backoff between a member's connection attempts.
    private const long RedialMicrosMin = 20_000;
    private const long RedialMicrosMax = 1_000_000;

    private const int DatagramOverheadBytes = 24;

    // Their real length differs between runs, because a member's diagnostics include the real process ID, memory size and wall-clock time.
    private const int DiagnosticsDatagramBytes = 1024;

    private readonly VirtualTimeEventQueue _events;
    private readonly SplittableRandom _random;
    private readonly SplittableRandom _urgentRandom;
    private readonly SplittableRandom _linkRandom;
    private readonly Dictionary<(NodeId From, NodeId To), SimulatedConnectionPair> _connections = [];
    private readonly TraceHash _traceHash;
    private readonly Func<NodeId, ISimulatedNetworkMember> _getMember;
    private readonly HashSet<(NodeId From, NodeId To)> _cutLinks = [];
    private readonly HashSet<(NodeId From, NodeId To)> _firewalledLinks = [];
    private readonly SortedDictionary<(NodeId From, NodeId To), List<Action>> _deferredMessagesByLink = [];
    private readonly SortedList<(NodeId To, GroupId Group), SimulatedSnapshotFetch> _snapshotFetches = [];
    private readonly ArrayBufferWriter<byte> _encodeBuffer = new(1024);
    private readonly Stack<InFlightMessage> _messagePool = new();
    private bool _hasConnectionFaults;

    internal SimulatedNetwork(
        VirtualTimeEventQueue events, SplittableRandom random, TraceHash traceHash, Func<NodeId, ISimulatedNetworkMember> member)
    {
        _events = events;
        _random = random;
        _urgentRandom = random.Fork("urgent");
        _linkRandom = _urgentRandom.Fork("links");
        _traceHash = traceHash;
        _getMember = member;
        SnapshotRegistry = new SimulatedSnapshotRegistry(events);
        BandwidthLimiter = new LinkBandwidthLimiter(events);
    }

    /// <summary>How messages are treated from now on.</summary>
    public NetworkFaults Faults { get; set; } = NetworkFaults.None;

    /// <summary>A member that can reach only one other member, or null. <c>Cut</c> and <c>Clog</c> do not affect that link.</summary>
    internal (NodeId Member, NodeId Only)? SinglePeerRestriction { get; set; }

    /// <summary>Whether any link is cut, clogged, lossy or slow.</summary>
    internal bool HasFaults => _cutLinks.Count + _firewalledLinks.Count + _deferredMessagesByLink.Count > 0 || SinglePeerRestriction is not null
        || BandwidthLimiter.IsLimited || _hasConnectionFaults
        || Faults.LossChance + Faults.RepeatChance + Faults.LateChance + Faults.CorruptChance > 0
        || Faults.DelayMicrosMax > NetworkFaults.None.DelayMicrosMax;

    /// <summary>If set, decides whether a member may send its snapshot to another.</summary>
    internal Func<NodeId, NodeId, bool>? MaySendSnapshot { get; set; }

    internal LinkBandwidthLimiter BandwidthLimiter { get; }

    internal TimeSpan ElectionTimeout { get; init; }

    /// <summary>The number of messages and datagrams that were also sent on an urgent connection.</summary>
    internal long UrgentCopyCount { get; private set; }

    /// <summary>The number of messages that arrived.</summary>
    public long Delivered { get; private set; }

    /// <summary>The number of messages that were lost, at random or on a cut link.</summary>
    public long Lost { get; private set; }

    /// <summary>Cuts the link from one member to another, in that direction only.</summary>
    public void Cut(NodeId from, NodeId to) => _cutLinks.Add((from, to));

    /// <summary>Cuts all links between a member and the others given, both ways.</summary>
    public void Isolate(NodeId member, IEnumerable<NodeId> others)
    {
        ArgumentNullException.ThrowIfNull(others);
        foreach (NodeId other in others)
        {
            if (other == member)
                continue;
            Cut(member, other);
            Cut(other, member);
        }
    }

    /// <summary>Holds back all traffic from one member to another. <see cref="Heal"/> delivers it all at once.</summary>
    public void Clog(NodeId from, NodeId to) => _deferredMessagesByLink.TryAdd((from, to), []);

    /// <summary>Restores every link, and delivers the messages that were held back.</summary>
    public void Heal()
    {
        _cutLinks.Clear();
        _firewalledLinks.Clear();
        foreach (Action onArrival in _deferredMessagesByLink.Values.SelectMany(deferredMessages => deferredMessages))
            _events.ScheduleAfter(0, onArrival);
        _deferredMessagesByLink.Clear();
        foreach (SimulatedConnectionPair connections in _connections.Values)
            connections.Heal();
        _hasConnectionFaults = false;
    }

    /// <summary>Breaks or stalls one of the two connections from a member to another, until <see cref="Heal"/>.</summary>
    internal void SetConnectionFault(NodeId from, NodeId to, bool isUrgent, ConnectionFault fault)
    {
        _hasConnectionFaults = true;
        ConnectionsOf(from, to).SetFault(isUrgent, fault);
    }

    /// <summary>
    /// Simulates the end of a process whose machine stays up. Its connection to a member closes, and new ones are refused while it is down.
    /// </summary>
    /// <remarks>As with TCP, the connection closes after its last message. Only a late message can arrive afterwards.</remarks>
    internal void CloseConnectionOnExit(NodeId exitedMember, NodeId other, Func<bool> isDown) => _events.ScheduleAfter(
        Faults.DelayMicrosMax,
        () =>
            RedialWithBackoff(
                isDown, RedialMicrosMin, () => Transmit(exitedMember, other, () => _getMember(other).PostInput(new PeerGoneInput(exitedMember)))));

    /// <summary>A firewall rejects all traffic between two members until <see cref="Heal"/>. To each, the other's process seems to be gone.</summary>
    internal void RejectConnections(NodeId first, NodeId other)
    {
        foreach ((NodeId from, NodeId to) in new[] { (first, other), (other, first) })
        {
            Cut(from, to);
            if (_firewalledLinks.Add((from, to)))
                RedialWithBackoff(
                    () => _firewalledLinks.Contains((from, to)), RedialMicrosMin, () => _getMember(to).PostInput(new PeerGoneInput(from)));
        }
    }

    internal bool IsCut(NodeId from, NodeId to) => _cutLinks.Count > 0 && _cutLinks.Contains((from, to));

    internal void Send(Message message)
    {
        _encodeBuffer.ResetWrittenCount();
        MessageCodec.Write(message, _encodeBuffer);
        ReadOnlySpan<byte> bytes = _encodeBuffer.WrittenSpan;
        _traceHash.Add(_events.NowMicros, message.From.Value, message.To.Value, bytes.Length);
        _traceHash.Add(bytes);
        CountSentBytes(message.From, message.To, bytes.Length);
        if (UrgentTraffic.Includes(message) && NeedsUrgentCopy(message.From, message.To))
            SendUrgentCopy(message.From, message.To, bytes.ToArray());
        if (_random.Chance(Faults.CorruptChance))
        {
            FuzzMessageDecoder([.. bytes]);
            return;
        }
        if (BandwidthLimiter.Enqueue(message.From, message.To, bytes.Length) is not { } queueDelayMicros)
        {
            Lost++;
            return;
        }
        for (int copiesLeft = RandomDeliveryCount(); copiesLeft > 0; copiesLeft--)
        {
            if (DropAtRandom())
                continue;
            if (!_messagePool.TryPop(out InFlightMessage? inFlightMessage))
                inFlightMessage = new InFlightMessage(HandleArrival);
            inFlightMessage.SetContent(message.From, message.To, bytes);
            _events.ScheduleAfter(queueDelayMicros + RandomDelayMicros(), inFlightMessage.ArrivalCallback);
        }
    }

    internal void SendAppliedIndex(NodeId from, NodeId to, GroupId group, LogIndex appliedIndex)
    {
        _traceHash.Add(_events.NowMicros, from.Value, to.Value, appliedIndex.Value);
        Transmit(from, to, () => _getMember(to).PostInput(group, new PeerAppliedInput(from, appliedIndex)));
    }

    internal void SendConfiguration(NodeId from, NodeId to, MemberNotice notice)
    {
        _traceHash.Add(_events.NowMicros, from.Value, to.Value, notice.Index.Value);
        Transmit(from, to, () => _getMember(to).PostInput(notice.Group, new MembersHeardInput(from, notice)));
    }

    internal void SendRepair(NodeId from, NodeId to, RepairNotice notice)
    {
        _traceHash.Add(_events.NowMicros, from.Value, to.Value, notice is RepairAnswer response ? response.Entries.Length : -1);
        Transmit(from, to, () => _getMember(to).PostInput(notice.Group, new RepairHeardInput(from, notice)));
    }

    internal void SendConsistencyCheck(NodeId from, NodeId to, AttestationNotice notice)
    {
        _traceHash.Add(_events.NowMicros, from.Value, to.Value, notice.Position.Index.Value);
        Transmit(from, to, () => _getMember(to).PostInput(notice.Group, new AttestationHeardInput(from, notice)));
    }

    internal void SendDatagram(NodeId from, NodeId to, GroupId group, ReadOnlyMemory<byte> datagram)
    {
        if (LinkDatagram.IsLinkDatagram(group, datagram.Span))
        {
            SendLinkDatagram(from, to, datagram);
            return;
        }
        _traceHash.Add(_events.NowMicros, from.Value, to.Value);
        bool isDiagnostics = ReportChannel.FindGroup(group) is null && DiagnosticsDatagram.IsDiagnosticsDatagram(datagram.Span);
        int byteCount = isDiagnostics ? DiagnosticsDatagramBytes : DatagramOverheadBytes + datagram.Length;
        CountSentBytes(from, to, byteCount);
        if (BandwidthLimiter.Enqueue(from, to, byteCount) is { } queueDelayMicros)
            Transmit(from, to, () => _getMember(to).ReceiveDatagram(from, group, datagram), queueDelayMicros);
        else
            Lost++;
    }

    /// <inheritdoc cref="IHostTransport.SendUrgentCopy"/>
    internal void SendUrgentCopy(NodeId from, NodeId to, GroupId group, Func<ReadOnlyMemory<byte>> encodeDatagram)
    {
        if (NeedsUrgentCopy(from, to) && encodeDatagram() is var datagram && ConnectionsOf(from, to).TrySpendOnDatagram(datagram.Length))
            TransmitUrgent(from, to, DatagramOverheadBytes + datagram.Length, () => _getMember(to).ReceiveDatagram(from, group, datagram));
    }

    /// <inheritdoc cref="IHostTransport.BacklogDelayTo"/>
    internal TimeSpan BacklogDelay(NodeId from, NodeId to) => _connections.GetValueOrDefault((from, to))?.BacklogDelay ?? TimeSpan.Zero;

    /// <summary>Starts a snapshot fetch. The sink's calls run as work of the receiving member.</summary>
    internal void StartSnapshotFetch(NodeId to, GroupId group, SnapshotOrder request, ISnapshotSink sink, Action<Action> runOnReceiver)
    {
        StopFetching(to, group);
        SimulatedSnapshotFetch fetch = new(this, _events, to, group, request, sink, runOnReceiver);
        _snapshotFetches[(to, group)] = fetch;
        fetch.Start();
    }

    internal void StopFetching(NodeId to, GroupId group)
    {
        if (_snapshotFetches.Remove((to, group), out SimulatedSnapshotFetch? fetch))
            fetch.Abort("the fetch was cancelled");
    }

    /// <summary>Forgets a fetch that its receiver has ended.</summary>
    internal void RemoveFetch(NodeId to, GroupId group) => _snapshotFetches.Remove((to, group));

    /// <summary>Handles a member's crash: its fetches end silently, and the snapshots that it had open for others are gone.</summary>
    internal void OnMemberCrashed(NodeId member)
    {
        foreach ((NodeId To, GroupId Group) key in _snapshotFetches.Keys.Where(key => key.To == member).ToList())
            _snapshotFetches.Remove(key);
        SnapshotRegistry.RemoveSnapshotsOf(member);
    }

    internal SimulatedSnapshotRegistry SnapshotRegistry { get; }

    internal bool IsFetchActive(SimulatedSnapshotFetch fetch) =>
        _snapshotFetches.TryGetValue((fetch.Receiver, fetch.Group), out SimulatedSnapshotFetch? activeFetch) && activeFetch == fetch;

    internal void OnFetchEnded(SimulatedSnapshotFetch fetch)
    {
        if (IsFetchActive(fetch))
            _snapshotFetches.Remove((fetch.Receiver, fetch.Group));
    }

    /// <summary>Simulates one exchange on a connection. After a message's delay, it either succeeds or breaks the connection.</summary>
    internal void SimulateRoundTrip(NodeId from, NodeId to, int bytes, Action onSuccess, Action onFailure)
    {
        bool isLost = _random.Chance(Faults.LossChance);
        _getMember(from).CountBytes(bytes);
        _getMember(to).CountBytes(bytes);
        _events.ScheduleAfter(BandwidthLimiter.SnapshotMicros(from, to, bytes) + RandomDelayMicros(), () =>
        {
            if (isLost || _cutLinks.Contains((from, to)) || _cutLinks.Contains((to, from)))
                onFailure();
            else
                onSuccess();
        });
    }

    /// <summary>Runs work on the member that serves a snapshot. Returns false if that member is not serving.</summary>
    internal bool TryRunOnSnapshotSource(NodeId from, Action<ISimulatedNetworkMember> work)
    {
        bool didRun = false;
        ISimulatedNetworkMember member = _getMember(from);
        member.RunDiskReadForPeer(() =>
        {
            if (!member.ServesSnapshots)
                return;
            work(member);
            didRun = true;
        });
        return didRun;
    }

    private void RedialWithBackoff(Func<bool> isRefused, long pauseMicros, Action onRefused)
    {
        if (!isRefused())
            return;
        onRefused();
        _events.ScheduleAfter(pauseMicros, () => RedialWithBackoff(isRefused, Math.Min(2 * pauseMicros, RedialMicrosMax), onRefused));
    }

    private bool InvolvesRestrictedMember(NodeId from, NodeId to) =>
        SinglePeerRestriction is { } restriction && (from == restriction.Member || to == restriction.Member);

    private int RandomDeliveryCount() => _random.Chance(Faults.RepeatChance) ? 2 : 1;

    private bool DropAtRandom()
    {
        bool isLost = _random.Chance(Faults.LossChance);
        Lost += isLost ? 1 : 0;
        return isLost;
    }

    internal void Transmit(NodeId from, NodeId to, Action onArrival, long queueDelayMicros = 0)
    {
        for (int copiesLeft = RandomDeliveryCount(); copiesLeft > 0; copiesLeft--)
        {
            if (!DropAtRandom())
                _events.ScheduleAfter(queueDelayMicros + RandomDelayMicros(), () => HandleArrival(from, to, onArrival));
        }
    }

    private SimulatedConnectionPair ConnectionsOf(NodeId from, NodeId to)
    {
        if (!_connections.TryGetValue((from, to), out SimulatedConnectionPair? connections))
            _connections.Add((from, to), connections = new SimulatedConnectionPair(_events, ElectionTimeout));
        return connections;
    }

    private void CountSentBytes(NodeId from, NodeId to, int byteCount)
    {
        ConnectionsOf(from, to).MainBytes += byteCount;
        _getMember(from).CountBytes(byteCount);
    }

    // These datagrams have their own random numbers, so that measuring the links does not change what else happens in a seed.
    private void SendLinkDatagram(NodeId from, NodeId to, ReadOnlyMemory<byte> datagram)
    {
        int byteCount = DatagramOverheadBytes + datagram.Length;
        CountSentBytes(from, to, byteCount);
        if (BandwidthLimiter.Enqueue(from, to, byteCount) is not { } queueDelayMicros || _linkRandom.Chance(Faults.LossChance))
            return;
        _events.ScheduleAfter(
            queueDelayMicros + RandomDelayMicros(_linkRandom),
            () => HandleArrival(from, to, () => _getMember(to).ReceiveDatagram(from, LinkDatagram.Channel, datagram)));
    }

    private bool NeedsUrgentCopy(NodeId from, NodeId to) =>
        ConnectionsOf(from, to).OnUrgentTraffic(BandwidthLimiter.MainDelayMicros(from, to) + Faults.DelayMicrosMin + Faults.DelayMicrosMax);

    private void SendUrgentCopy(NodeId from, NodeId to, byte[] message) =>
        TransmitUrgent(from, to, message.Length, () => _getMember(to).ReceiveUrgentCopy(Decode(message)));

    private void TransmitUrgent(NodeId from, NodeId to, int byteCount, Action deliver)
    {
        UrgentCopyCount++;
        if (BandwidthLimiter.EnqueueUrgent(from, to, byteCount) is { } queueDelayMicros && !_urgentRandom.Chance(Faults.LossChance))
            _events.ScheduleAfter(queueDelayMicros + RandomDelayMicros(_urgentRandom), OnArrival);

        void OnArrival()
        {
            if (!TryHoldBack(from, to, OnArrival, isUrgent: true) && CheckLinkAndCountDelivery(from, to) && ConnectionsOf(from, to).AcceptsCopies)
                deliver();
        }
    }

    private long RandomDelayMicros() => RandomDelayMicros(_random);

    private long RandomDelayMicros(SplittableRandom random)
    {
        long delayMicros = Faults.DelayMicrosMin + random.Next(Faults.DelayMicrosMax - Faults.DelayMicrosMin + 1);
        if (random.Chance(Faults.LateChance))
            delayMicros += random.Next(Faults.LateMicrosMax + 1);
        return delayMicros;
    }

    private void HandleArrival(NodeId from, NodeId to, Action onArrival)
    {
        if (!TryHoldBack(from, to, () => HandleArrival(from, to, onArrival)) && CheckLinkAndCountDelivery(from, to))
            onArrival();
    }

    private void HandleArrival(InFlightMessage inFlightMessage)
    {
        if (TryHoldBack(inFlightMessage.From, inFlightMessage.To, inFlightMessage.ArrivalCallback))
            return;
        if (CheckLinkAndCountDelivery(inFlightMessage.From, inFlightMessage.To))
        {
            _getMember(inFlightMessage.To).CountBytes(inFlightMessage.Bytes.Length);
            _getMember(inFlightMessage.To).Receive(Decode(inFlightMessage.Bytes));
        }
        _messagePool.Push(inFlightMessage);
    }

    // Returns true if a faulty connection or a clogged link keeps what arrives now from its receiver.
    private bool TryHoldBack(NodeId from, NodeId to, Action onArrival, bool isUrgent = false)
    {
        if (_hasConnectionFaults && !InvolvesRestrictedMember(from, to) && ConnectionsOf(from, to).TryIntercept(isUrgent, onArrival))
            return true;
        if (_deferredMessagesByLink.Count == 0 || InvolvesRestrictedMember(from, to)
            || !_deferredMessagesByLink.TryGetValue((from, to), out List<Action>? deferredMessages))
            return false;
        deferredMessages.Add(onArrival);
        return true;
    }

    // A message in flight is lost if its link is cut, as on a broken connection.
    private bool CheckLinkAndCountDelivery(NodeId from, NodeId to)
    {
        bool isLinkUp = SinglePeerRestriction is { } restriction && InvolvesRestrictedMember(from, to)
            ? from == restriction.Only || to == restriction.Only
            : _cutLinks.Count == 0 || !_cutLinks.Contains((from, to));
        Delivered += isLinkUp ? 1 : 0;
        Lost += isLinkUp ? 0 : 1;
        return isLinkUp;
    }

    // In production, the frame's checksum drops a corrupt message. The decoder must still not crash on it.
    private void FuzzMessageDecoder(byte[] bytes)
    {
        Lost++;
        bytes[_random.Next(bytes.Length)] ^= (byte)(1 << _random.Next(8));
        _ = MessageCodec.TryRead(bytes, out _);
    }

    private static Message Decode(ReadOnlySpan<byte> bytes) => MessageCodec.TryRead(bytes, out Message? message) == OperationStatus.Done
        ? message!
        : throw new SimulationException("An encoded message could not be decoded.");
}
