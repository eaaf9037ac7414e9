using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Node.Driver;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Two adapters in virtual time, whose datagrams the test loses, delays and repeats.</summary>
public sealed class CustomTransportAdapterTests : IMembershipHandler
{
    private const int ElectionTicks = 10;
    private const int RequestTicks = 50;

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);
    private static readonly NodeId One = new(1);
    private static readonly NodeId Two = new(2);
    private static readonly MembershipRequest Request = new(default, MembershipChange.Remove(new NodeId(3)));

    private readonly ManualTime _time = new();
    private readonly Dictionary<NodeId, CustomTransportAdapter> _adapters = [];
    private readonly RecordingReceiver _receiver = new();
    private readonly List<Datagram> _sent = [];
    private readonly List<Message> _sentMessages = [];
    private readonly List<MemberNotice> _sentNotices = [];
    private readonly Dictionary<NodeId, LogFormatRange> _connectedPeers = [];
    private Predicate<Datagram> _isLost = static _ => false;
    private int _executedRequests;
    private int _processCount;

    [Fact]
    public void A_request_is_repeated_until_its_response_arrives_and_is_executed_once()
    {
        StartBoth();
        _isLost = static datagram => datagram.Kind == ControlDatagramKind.MembershipRequest;
        Task<MembershipCallResult> call = Forward();
        Run(ElectionTicks);
        _isLost = static datagram => datagram.Kind == ControlDatagramKind.MembershipResponse;
        Run(ElectionTicks);
        Assert.False(call.IsCompleted);

        _isLost = static _ => false;
        Run(ElectionTicks);

        Assert.Equal((MembershipResponseStatus.Done, 1), (ResultOf(call).Response!.Status, _executedRequests));
    }

    [Fact]
    public void A_delayed_copy_of_a_request_is_never_executed_again()
    {
        StartBoth();
        Assert.NotNull(ResultOf(Forward()).Response);
        Datagram copy = _sent.Single(static datagram => datagram.Kind == ControlDatagramKind.MembershipRequest);

        for (int tick = 0; tick < 2 * RequestTicks; tick++)
        {
            Deliver(copy);
            Run(1);
        }
        Forward();
        Start(One);
        Deliver(_sent.Last(static datagram => datagram.Kind == ControlDatagramKind.MembershipRequest));

        Assert.Equal(2, _executedRequests);
    }

    [Fact]
    public async Task A_request_ends_with_an_unknown_outcome_when_either_member_goes_away()
    {
        StartBoth();
        _isLost = static _ => true;
        Task<MembershipCallResult> inFlight = Forward();
        Run(2 * ElectionTicks);
        Assert.True(ResultOf(inFlight) is { Response: null, MayHaveBeenDelivered: true });
        Assert.True(ResultOf(Forward()) is { Response: null, MayHaveBeenDelivered: false });
        Assert.Equal("Member 1 cannot be reached: it does not respond.", _adapters[Two].DescribeUnreachablePeers());

        _isLost = static datagram => datagram.Kind == ControlDatagramKind.MembershipResponse;
        Run(ElectionTicks);
        inFlight = Forward();
        await _adapters[Two].DisposeAsync();
        Assert.True(await inFlight is { Response: null, MayHaveBeenDelivered: true });
    }

    [Fact]
    public void A_member_that_turns_lease_reads_off_is_distrusted_although_its_greetings_are_lost_and_old_ones_arrive()
    {
        StartBoth();
        Run(2 * ElectionTicks);
        Assert.False(_adapters[One].MayLackLeaseReads(Two));
        Datagram[] oldGreetings = [.. _sent.Where(static datagram => datagram.From == Two)];

        _isLost = static _ => true;
        Run(ElectionTicks);
        Start(Two, hasLeaseReads: false);
        Array.ForEach(oldGreetings, Deliver);

        Assert.True(_adapters[One].MayLackLeaseReads(Two));
        _isLost = static _ => false;
        Run(3 * ElectionTicks);
        Assert.True(_adapters[One].MayLackLeaseReads(Two));
    }

    [Fact]
    public void A_member_that_turns_lease_reads_on_is_trusted_only_when_its_earlier_messages_are_too_old()
    {
        Start(One);
        Start(Two, hasLeaseReads: false);
        Run(2 * ElectionTicks);

        Start(Two);
        Run(ElectionTicks - 1);
        Assert.True(_adapters[One].MayLackLeaseReads(Two));
        Run(ElectionTicks);
        Assert.False(_adapters[One].MayLackLeaseReads(Two));
    }

    [Fact]
    public void A_member_of_another_cluster_is_not_heard_before_or_after_its_greeting_and_is_sent_nothing()
    {
        StartBoth();
        Assert.True(IsHeardByOne());
        _isLost = static _ => true;
        Run(ElectionTicks);
        Start(Two, clusterIdentity: 8);
        Assert.False(IsHeardByOne());

        _isLost = static _ => false;
        Run(ElectionTicks);
        _isLost = static _ => true;
        for (int tick = 0; tick < 3 * ElectionTicks; tick++)
        {
            Assert.False(IsHeardByOne());
            Run(1);
        }
        _adapters[One].Send(new TimeoutNow { Header = new(default, One, Two, new Term(1)) });
        Assert.Empty(_sentMessages);

        _isLost = static _ => false;
        Start(Two);
        Assert.True(IsHeardByOne());
    }

    [Fact]
    public void A_member_of_an_unsupported_release_exchanges_only_membership_notices_until_it_is_upgraded()
    {
        StartBoth();
        Datagram hello = _sent.Last(static datagram => datagram is { Kind: ControlDatagramKind.Hello, From.Value: 2 });
        _isLost = static _ => true;

        Deliver(hello with { Bytes = hello.Bytes[..^sizeof(long)] });

        Assert.False(IsHeardByOne());
        Assert.Contains("Run 0.10 on all members", _adapters[One].DescribeUnreachablePeers(), StringComparison.Ordinal);
        MemberNotice notice = new(default, LogIndex.Zero, IsCommitted: true, new Configuration([One, Two]));
        _adapters[One].Send(new TimeoutNow { Header = new(default, One, Two, new Term(1)) });
        _adapters[One].SendMembers(Two, notice);
        _adapters[One].MembersHeard(Two, notice);
        Assert.Equal((0, 1, 1), (_sentMessages.Count, _sentNotices.Count, _receiver.Notices.Count));

        _isLost = static _ => false;
        Start(Two);
        Assert.True(IsHeardByOne());
    }

    [Fact]
    public void A_member_does_not_take_its_own_pause_for_the_silence_of_a_peer()
    {
        StartBoth();
        Run(2 * ElectionTicks);
        _isLost = static _ => true;
        Task<MembershipCallResult> inFlight = Forward();

        for (int pause = 0; pause < 3; pause++)
        {
            _time.Advance(12 * TickInterval);
            Assert.Empty(_adapters[One].DescribeUnreachablePeers());
            Assert.True(IsHeardByOne());
            Assert.True(_adapters[One].MayLackLeaseReads(Two));
            Run(1);
        }
        Assert.False(inFlight.IsCompleted);

        _time.Advance(11 * ElectionTicks * TickInterval);
        Assert.False(IsHeardByOne());
    }

    [Fact]
    public void The_first_message_of_a_member_after_its_pause_is_heard()
    {
        StartBoth();
        _isLost = static _ => true;
        for (int tick = 0; tick < 12; tick++)
        {
            _time.Advance(TickInterval);
            _adapters[One].Tick();
        }
        _isLost = static _ => false;

        _adapters[Two].Send(new TimeoutNow { Header = new(default, Two, One, new Term(1)) });

        Assert.True(IsHeardByOne());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_member_that_never_greets_is_heard_after_an_election_timeout_but_gets_no_requests(bool isReportedAsConnected)
    {
        Start(One);
        if (isReportedAsConnected)
            _connectedPeers[Two] = LogFormatRange.First;

        for (int tick = 0; tick < ElectionTicks - 1; tick++)
        {
            Assert.True(isReportedAsConnected || !IsHeardByOne());
            Run(1);
        }

        Assert.True(IsHeardByOne());
        Assert.False(_adapters[One].CanForwardTo(Two));
        Assert.True(_adapters[One].MayLackLeaseReads(Two));
    }

    [Fact]
    public void A_hello_has_the_documented_bytes_and_truncated_datagrams_are_harmless()
    {
        StartBoth();
        Forward();

        Assert.Equal(
            "81" + "0000000000010000" + "0000000000000000" + "01" + "0100000000000000" + "01" + "0000000000000000" + "0700000000000000"
                + "0100000000000000" + "0000000000000000" + "0100000000000000",
            Convert.ToHexString(_sent[0].Bytes.Span));
        Start(One);
        foreach (Datagram datagram in _sent.ToArray())
        {
            for (int length = 0; length < datagram.Bytes.Length; length++)
                Deliver(datagram with { Bytes = datagram.Bytes[..length] });
        }
        Assert.Equal(1, _executedRequests);
    }

    Task<MembershipResponse> IMembershipHandler.HandleRequestAsync(MembershipRequest request)
    {
        _executedRequests++;
        return Task.FromResult(new MembershipResponse(MembershipResponseStatus.Done, One, "", ""));
    }

    private static MembershipCallResult ResultOf(Task<MembershipCallResult> call)
    {
        Assert.True(call.IsCompleted);
        return call.Result;
    }

    private Task<MembershipCallResult> Forward() =>
        _adapters[Two].SendMembershipRequestAsync(One, MemoryNetwork.AddressOf(One), Request, CancellationToken.None);

    private bool IsHeardByOne()
    {
        _receiver.Messages.Clear();
        Message message = new TimeoutNow { Header = new(default, Two, One, new Term(1)) };
        Assert.True(_adapters[One].ReceiveAsync([message], CancellationToken.None).AsTask().IsCompleted);
        return !_receiver.Messages.IsEmpty;
    }

    private void StartBoth()
    {
        Start(One);
        Start(Two);
    }

    private void Start(NodeId member, bool hasLeaseReads = true, long clusterIdentity = 7)
    {
        ClusterIdentityTracker identityTracker = new(member, "test", ++_processCount);
        identityTracker.OnConfigurationCommitted(default, new Configuration([One, Two]) { Identity = clusterIdentity }, member.Value);
        CustomTransportOptions options = new()
        {
            Self = member,
            UsesLeaseReads = hasLeaseReads,
            TickInterval = TickInterval,
            ElectionTicks = ElectionTicks,
            RequestTimeout = TickInterval * RequestTicks,
            Scheduler = Scheduler.FromTimeProvider(_time),
            Stamps = new StampClock(_time, (long)_processCount << 40),
            IdentityTracker = identityTracker,
            MembershipHandler = this,
            Logger = NullLogger.Instance,
        };
        CustomTransportAdapter adapter = _adapters[member] = new(options, _receiver, _ => new ImmediateTransport(this, member));
        adapter.UpdatePeers(new[] { One, Two }.ToDictionary(static id => id, MemoryNetwork.AddressOf));
        adapter.Start();
    }

    private void Run(int ticks)
    {
        for (int tick = 0; tick < ticks; tick++)
        {
            _time.Advance(TickInterval);
            foreach (CustomTransportAdapter adapter in _adapters.Values)
                adapter.Tick();
        }
    }

    private void Deliver(Datagram datagram) =>
        _adapters.GetValueOrDefault(datagram.From == One ? Two : One)?.DatagramHeard(datagram.From, new GroupId(long.MaxValue), datagram.Bytes);

    private sealed record Datagram(NodeId From, ReadOnlyMemory<byte> Bytes)
    {
        public ControlDatagramKind Kind => (ControlDatagramKind)Bytes.Span[0];
    }

    private sealed class ImmediateTransport(CustomTransportAdapterTests test, NodeId self) : ITransport
    {
        public IReadOnlyDictionary<NodeId, LogFormatRange> PeerFormats => test._connectedPeers;

        public void SendDatagram(NodeId to, GroupId group, ReadOnlyMemory<byte> datagram)
        {
            Datagram sent = new(self, datagram);
            test._sent.Add(sent);
            if (!test._isLost(sent))
                test.Deliver(sent);
        }

        public void Send(Message message) => test._sentMessages.Add(message);

        public void Flush()
        {
        }

        public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
        {
        }

        public void Announce(GroupId group, LogIndex applied) => throw new NotSupportedException();

        public void SendMembers(NodeId to, MemberNotice notice) => test._sentNotices.Add(notice);

        public void SendRepair(NodeId to, RepairNotice notice) => throw new NotSupportedException();

        public void SendAttestation(NodeId to, AttestationNotice notice) => throw new NotSupportedException();

        public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink) => throw new NotSupportedException();

        public void StopFetching(GroupId group) => throw new NotSupportedException();
    }
}
