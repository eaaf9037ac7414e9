using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Notices;
using RaftKv.Node.Persistence;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.Network;

/// <summary>
/// Conformance tests for an <see cref="ITransport"/>, for any test framework. Write one test for each of <see cref="Names"/>, and call
/// <see cref="RunAsync"/> from it. Each case opens new members 1 to 3, and reports a failure with <see cref="TransportFaultException"/>.
/// </summary>
public sealed class TransportConformance
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);
    private static readonly NodeId Node1 = new(1);
    private static readonly NodeId Node2 = new(2);
    private static readonly NodeId Node3 = new(3);
    private static readonly GroupId Group = new(7);

    // Has the fields that a transport with its own encoding could overlook.
    private static readonly Configuration DetailedConfiguration = new(
        [Node1, Node3], learners: [Node2], incarnations: [new(Node1, -5)], addresses: [new(Node3, "node3.invalid:7")], format: new(3, 8))
    {
        Identity = 9,
        HasChanged = true,
    };

    private static readonly SortedList<string, Func<TransportConformance, Task>> Cases = new(StringComparer.Ordinal)
    {
        ["Messages_of_all_sizes_arrive_as_they_were_sent"] = conformance => conformance.TestMessageSizes(),
        ["Messages_go_to_their_addressee_only"] = conformance => conformance.TestRouting(),
        ["Messages_to_strangers_are_dropped"] = conformance => conformance.TestUnknownPeers(),
        ["Threads_may_send_side_by_side"] = conformance => conformance.TestConcurrentSends(),
        ["Progress_reaches_every_peer_with_its_group"] = conformance => conformance.TestProgressReports(),
        ["Notices_of_members_reach_whom_they_are_sent_to"] = conformance => conformance.TestConfigurationAnnouncements(),
        ["Notices_about_damaged_logs_reach_whom_they_are_sent_to"] = conformance => conformance.TestLogRepairMessages(),
        ["Datagrams_reach_whom_they_are_sent_to"] = conformance => conformance.TestDatagrams(),
        ["Notices_about_slices_of_states_reach_whom_they_are_sent_to"] = conformance => conformance.TestConsistencyChecks(),
        ["A_peer_that_does_not_run_is_reported_and_nothing_blocks"] = conformance => conformance.TestStoppedPeer(),
        ["A_peer_that_comes_back_is_reached_again"] = conformance => conformance.TestReconnect(),
        ["A_peer_that_takes_nothing_does_not_hold_up_others"] = conformance => conformance.TestBlockedPeer(),
        ["A_removed_peer_hears_nothing_until_it_is_one_again"] = conformance => conformance.TestRemovedPeer(),
        ["A_member_is_heard_by_those_only_whose_peer_it_is"] = conformance => conformance.TestNonPeerSender(),
        ["A_sender_that_is_not_a_peer_is_reported_with_its_address"] = conformance => conformance.TestKnock(),
        ["Peers_report_their_formats_and_again_after_an_upgrade"] = conformance => conformance.TestPeerFormats(),
        ["States_of_any_length_arrive_whole"] = conformance => conformance.TestSnapshotSizes(),
        ["States_of_several_groups_travel_side_by_side"] = conformance => conformance.TestConcurrentSnapshots(),
        ["A_fetch_goes_on_where_an_earlier_one_ended"] = conformance => conformance.TestFetchResume(),
        ["A_fetch_goes_on_when_the_other_member_returns"] = conformance => conformance.TestSnapshotSourceRestart(),
        ["A_state_that_is_not_there_is_refused"] = conformance => conformance.TestMissingSnapshot(),
        ["A_state_that_cannot_be_read_is_given_up"] = conformance => conformance.TestUnreadableSnapshot(),
        ["A_fetch_that_is_stopped_or_replaced_ends"] = conformance => conformance.TestFetchCancellation(),
    };

    private readonly ITransportHarness _harness;
    private readonly SortedList<NodeId, ITransport> _transports = [];
    private readonly SortedList<NodeId, TransportRecorder> _recorders = [];

    private TransportConformance(ITransportHarness harness) => _harness = harness;

    /// <summary>The names of the test cases.</summary>
    public static IReadOnlyList<string> Names { get; } = [.. Cases.Keys];

    /// <summary>Runs one case.</summary>
    /// <param name="name">One of <see cref="Names"/>.</param>
    /// <param name="harness">A new harness. This method disposes it.</param>
    /// <exception cref="TransportFaultException">The transport failed the case.</exception>
    public static async Task RunAsync(string name, ITransportHarness harness)
    {
        ArgumentNullException.ThrowIfNull(harness);
        await using (harness.ConfigureAwait(false))
            await Cases[name](new TransportConformance(harness)).ConfigureAwait(false);
    }

    private async Task TestMessageSizes()
    {
        await StartAllAsync().ConfigureAwait(false);
        List<byte[]> payloads = [];
        SplittableRandom random = new(5);
        foreach (int length in new[] { 0, 1, 1000, 70_000, 300_000, 3_000_000 })
        {
            byte[] randomBytes = new byte[length];
            random.NextBytes(randomBytes);
            payloads.Add(randomBytes);
            payloads.Add(new byte[length]);
        }
        // A transport may lose messages, so each is resent until it arrives.
        foreach (byte[] payload in payloads)
        {
            await WaitUntilAsync(
                () => _recorders[Node2].Messages.OfType<AppendRequest>().Any(message => PayloadOf(message).SequenceEqual(payload)),
                $"{payload.Length} bytes arrive", () => Send(NewAppendRequest(Node1, Node2, payload))).ConfigureAwait(false);
        }
    }

    private async Task TestRouting()
    {
        await StartAllAsync().ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node3).ConfigureAwait(false);
        await ExpectDeliveryAsync(Node3, Node1).ConfigureAwait(false);
        foreach ((NodeId member, TransportRecorder recorder) in _recorders)
            Require(recorder.Messages.All(message => message.To == member), $"member {member} receives only messages addressed to it");
    }

    private async Task TestUnknownPeers()
    {
        await StartAllAsync().ConfigureAwait(false);
        Send(NewHeartbeat(Node1, new NodeId(9), 1));
        Send(NewHeartbeat(Node1, Node1, 1));
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        Require(_recorders[Node1].Messages.IsEmpty, "a message that a member sends to itself is dropped");
    }

    private async Task TestConcurrentSends()
    {
        const int SenderCount = 4;
        const int MessagesPerSender = 100;
        await StartAllAsync().ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        await Task.WhenAll(Enumerable.Range(1, SenderCount).Select(sender => Task.Run(() =>
        {
            for (int i = 0; i < MessagesPerSender; i++)
                Send(NewHeartbeat(Node1, Node2, sender * 1000 + i));
        }))).ConfigureAwait(false);
        await WaitUntilAsync(
            () => _recorders[Node2].Messages.OfType<Heartbeat>()
                .Count(heartbeat => heartbeat.Round is >= 1000 and < 5000) == SenderCount * MessagesPerSender,
            "all arrive").ConfigureAwait(false);
    }

    private async Task TestProgressReports()
    {
        await StartAllAsync().ConfigureAwait(false);
        long appliedIndex = 100;
        await WaitUntilAsync(
            () =>
                HasReceivedProgress(Node2, Group, 100) && HasReceivedProgress(Node3, Group, 100) && HasReceivedProgress(Node2, default, 200)
                    && HasReceivedProgress(Node3, default, 200),
            "progress arrives",
            () =>
            {
                appliedIndex++;
                _transports[Node1].Announce(Group, new LogIndex(appliedIndex));
                _transports[Node1].Announce(default, new LogIndex(appliedIndex + 100));
                _transports[Node1].Flush();
            }).ConfigureAwait(false);

        bool HasReceivedProgress(NodeId member, GroupId group, long minIndex) =>
            _recorders[member].Progress.TryGetValue((Node1, group), out LogIndex reportedIndex) && reportedIndex.Value >= minIndex
                && reportedIndex.Value <= appliedIndex + 100;
    }

    private async Task TestConfigurationAnnouncements()
    {
        await StartAllAsync().ConfigureAwait(false);
        MemberNotice announcement = new(Group, new LogIndex(12), true, DetailedConfiguration);
        await WaitUntilAsync(
            () => _recorders[Node2].Notices.Any(item => item.From == Node1 && item.Notice == announcement),
            "the notice arrives with its whole configuration",
            () =>
            {
                _transports[Node1].SendMembers(Node2, announcement);
                _transports[Node1].Flush();
            }).ConfigureAwait(false);
        Require(_recorders[Node3].Notices.IsEmpty, "no other member receives the notice");
    }

    private async Task TestLogRepairMessages()
    {
        await StartAllAsync().ConfigureAwait(false);
        LogHole hole = new(new LogIndex(5), new LogIndex(6), new LogPosition(new Term(2), new LogIndex(7)));
        Entry[] entries = [new(new LogPosition(new Term(2), new LogIndex(5)), EntryKind.Command, new byte[100_000])];
        await WaitUntilAsync(
            () => _recorders[Node2].Repairs.OfType<RepairAsk>().Any(request => request.Hole == hole && request.Group == Group)
                && _recorders[Node2].Repairs.OfType<RepairAnswer>().Any(response => response.Hole == hole && response.Entries.Length == 1
                    && response.Entries.Span[0].Position == entries[0].Position && response.Entries.Span[0].Payload.Length == 100_000)
                && _recorders[Node2].Repairs.OfType<RepairWait>().Any(),
            "the notices arrive",
            () =>
            {
                _transports[Node1].SendRepair(Node2, new RepairAsk(Group, hole));
                _transports[Node1].SendRepair(Node2, new RepairAnswer(Group, hole, entries));
                _transports[Node1].SendRepair(Node2, new RepairWait(Group));
                _transports[Node1].Flush();
            }).ConfigureAwait(false);
        Require(_recorders[Node3].Repairs.IsEmpty, "no other member receives the notice");
    }

    private async Task TestDatagrams()
    {
        await StartAllAsync().ConfigureAwait(false);
        byte[] datagram = [.. Enumerable.Range(1, Node.IRaftNode.DatagramBytesMax).Select(number => (byte)number)];
        GroupId channel = ReportChannel.Of(Group);
        await WaitUntilAsync(
            () => _recorders[Node2].Datagrams.Any(item =>
                item.From == Node1 && item.Group == channel && item.Datagram.Span.SequenceEqual(datagram)),
            "SendDatagram delivers a datagram of the largest size, without which followers lose their locks",
            () =>
            {
                _transports[Node1].SendDatagram(Node2, channel, datagram);
                _transports[Node1].Flush();
            }).ConfigureAwait(false);
        Require(_recorders[Node3].Datagrams.IsEmpty, "no other member receives the datagram");
    }

    private async Task TestConsistencyChecks()
    {
        await StartAllAsync().ConfigureAwait(false);
        LogPosition position = new(new Term(3), new LogIndex(9));
        byte[] digest = [.. Enumerable.Range(1, 64).Select(number => (byte)number)];
        await WaitUntilAsync(
            () => _recorders[Node2].Attestations.OfType<SliceNotice>().Any(slice => slice.Group == Group && slice.Position == position
                    && slice.Incarnation == -5 && slice.Digest.IsEmpty)
                && _recorders[Node2].Attestations.OfType<VerdictNotice>().Any(verdict => verdict.Group == Group
                    && verdict.Position == position && verdict.Digest.Span.SequenceEqual(digest)),
            "the notices arrive",
            () =>
            {
                _transports[Node1].SendAttestation(Node2, new SliceNotice(Group, position, -5, default));
                _transports[Node1].SendAttestation(Node2, new VerdictNotice(Group, position, digest));
                _transports[Node1].Flush();
            }).ConfigureAwait(false);
        Require(_recorders[Node3].Attestations.IsEmpty, "no other member receives the notice");
    }

    private async Task TestStoppedPeer()
    {
        await StartAsync(Node1).ConfigureAwait(false);
        await StartAsync(Node2).ConfigureAwait(false);
        // Send far more than a transport may queue. Every call must return, and the loss must be reported.
        byte[] payload = new byte[100_000];
        for (int i = 0; i < 2000; i++)
            Send(NewAppendRequest(Node1, Node3, payload));
        await WaitUntilAsync(() => _recorders[Node1].Unreachable > 0, "the peer is reported as unreachable").ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
    }

    private async Task TestReconnect()
    {
        await StartAllAsync().ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        await StopAsync(Node2).ConfigureAwait(false);
        await WaitUntilAsync(
            () => _recorders[Node1].Unreachable > 0, "the peer is reported as unreachable", () =>
                Send(NewHeartbeat(Node1, Node2, 1))).ConfigureAwait(false);
        await StartAsync(Node2).ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        await ExpectDeliveryAsync(Node2, Node1).ConfigureAwait(false);
    }

    private async Task TestBlockedPeer()
    {
        await StartAllAsync().ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        _recorders[Node2].CloseDoor();
        byte[] payload = new byte[100_000];
        for (int i = 0; i < 2000; i++)
            Send(NewAppendRequest(Node1, Node2, payload));
        await ExpectDeliveryAsync(Node1, Node3).ConfigureAwait(false);
        await ExpectDeliveryAsync(Node3, Node1).ConfigureAwait(false);
        _recorders[Node2].OpenDoor();
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
    }

    private async Task TestRemovedPeer()
    {
        await StartAllAsync().ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        _transports[Node1].UpdatePeers(AddressesOf(Node1, Node3));
        Send(NewHeartbeat(Node1, Node2, 4000));
        await ExpectDeliveryAsync(Node1, Node3).ConfigureAwait(false);
        Require(!_recorders[Node2].Messages.OfType<Heartbeat>().Any(heartbeat => heartbeat.Round == 4000), "a removed peer receives no messages");
        _transports[Node1].UpdatePeers(AddressesOf(Node1, Node2, Node3));
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        await ExpectDeliveryAsync(Node2, Node1).ConfigureAwait(false);
    }

    private async Task TestNonPeerSender()
    {
        await StartAllAsync().ConfigureAwait(false);
        await ExpectDeliveryAsync(Node1, Node2).ConfigureAwait(false);
        int unreachableCountBefore = _recorders[Node1].Unreachable;
        _transports[Node2].UpdatePeers(AddressesOf(Node2, Node3));
        await WaitUntilAsync(
            () => _recorders[Node1].Unreachable > unreachableCountBefore, "the sender is notified that the peer is unreachable", () =>
                Send(NewHeartbeat(Node1, Node2, 1)))
            .ConfigureAwait(false);
        // Use a new round number, because earlier messages may still be in flight.
        for (int i = 0; i < 10; i++)
            Send(NewHeartbeat(Node1, Node2, 4001));
        await ExpectDeliveryAsync(Node1, Node3).ConfigureAwait(false);
        Require(
            !_recorders[Node2].Messages.OfType<Heartbeat>().Any(heartbeat => heartbeat.Round == 4001),
            "messages from a member that is not a peer are dropped");
        await ExpectDeliveryAsync(Node3, Node2).ConfigureAwait(false);
    }

    private async Task TestKnock()
    {
        await StartAllAsync().ConfigureAwait(false);
        _transports[Node2].UpdatePeers(AddressesOf(Node2));
        await WaitUntilAsync(
            () => _harness.AddressOf(Node1).Equals(_recorders[Node2].Knocks.GetValueOrDefault(Node1)),
            "the transport calls Knocked with the address of a sender that is not a peer, without which no member can join",
            () => Send(NewHeartbeat(Node1, Node2, 1))).ConfigureAwait(false);
    }

    private async Task TestPeerFormats()
    {
        await StartAsync(Node1).ConfigureAwait(false);
        foreach (LogFormatRange formats in new LogFormatRange[] { new(LogFormat.First, new(2, 5)), new(LogFormat.First, new(3, 8)) })
        {
            await StartAsync(Node2, formats: formats).ConfigureAwait(false);
            await WaitUntilAsync(
                () => _transports[Node1].PeerFormats.TryGetValue(Node2, out LogFormatRange reportedFormats) && reportedFormats == formats,
                $"PeerFormats has the formats {formats} of the peer's receiver, without which leases and locks stay unavailable",
                () =>
                {
                    Send(NewHeartbeat(Node1, Node2, 1));
                    Send(NewHeartbeat(Node2, Node1, 1));
                }).ConfigureAwait(false);
            await StopAsync(Node2).ConfigureAwait(false);
        }
    }

    private async Task TestSnapshotSizes()
    {
        foreach (long length in new long[] { 0, 1, 5_000_001 })
        {
            PatternSnapshotSource source = CreateSnapshotSource(length);
            await StartAllAsync(source).ConfigureAwait(false);
            PatternSnapshotSink sink = StartSnapshotFetch(Group);
            await ExpectFetchEndAsync(sink, null).ConfigureAwait(false);
            Require(
                sink.Holding.Bytes == length
                    && sink.Description!.Position == CreateLogPosition(10), "the whole snapshot and its log position are received");
            Require(DetailedConfiguration.Equals(sink.Description!.Configuration), "the whole configuration is received");
            await WaitUntilAsync(() => source.Open == 0, "the snapshot is closed").ConfigureAwait(false);
            foreach (NodeId member in _transports.Keys.ToList())
                await StopAsync(member).ConfigureAwait(false);
        }
    }

    private async Task TestConcurrentSnapshots()
    {
        await StartAllAsync(CreateSnapshotSource(2_000_000)).ConfigureAwait(false);
        PatternSnapshotSink[] sinks = [StartSnapshotFetch(Group), StartSnapshotFetch(default), StartSnapshotFetch(new GroupId(8))];
        foreach (PatternSnapshotSink sink in sinks)
            await ExpectFetchEndAsync(sink, null).ConfigureAwait(false);
    }

    private async Task TestFetchResume()
    {
        PatternSnapshotSource source = CreateSnapshotSource(3_000_000);
        await StartAllAsync(source).ConfigureAwait(false);
        PatternSnapshotSink firstSink = new()
        {
            Writing = endOffset => _ = endOffset > 2_000_000 ? throw new TransportFaultException("full") : endOffset,
        };
        StartSnapshotFetch(Group, firstSink);
        await ExpectFetchEndAsync(firstSink, "full").ConfigureAwait(false);
        PatternSnapshotSink secondSink = new(firstSink.Holding);
        StartSnapshotFetch(Group, secondSink);
        await ExpectFetchEndAsync(secondSink, null).ConfigureAwait(false);
        Require(secondSink.Begins is [> 1_000_000], "the transfer resumes instead of restarting");
        Require(source.Opened == 1, "the snapshot was kept open");
    }

    private async Task TestSnapshotSourceRestart()
    {
        await StartAllAsync(CreateSnapshotSource(8_000_000)).ConfigureAwait(false);
        PatternSnapshotSink sink = new();
        using SemaphoreSlim pausedSignal = new(0);
        using SemaphoreSlim resumeSignal = new(0);
        sink.Writing = endOffset =>
        {
            if (endOffset <= 1_000_000 || sink.Begins.Count > 1)
                return;
            pausedSignal.Release();
            resumeSignal.Wait();
        };
        StartSnapshotFetch(Group, sink);
        if (!await pausedSignal.WaitAsync(WaitTimeout).ConfigureAwait(false))
            throw new TransportFaultException("Timed out waiting for the first megabyte of the snapshot.");
        Task stopTask = StopAsync(Node2);
        resumeSignal.Release(int.MaxValue / 2);
        await stopTask.ConfigureAwait(false);
        await StartAsync(Node2, CreateSnapshotSource(8_000_000)).ConfigureAwait(false);
        await ExpectFetchEndAsync(sink, null).ConfigureAwait(false);
    }

    private async Task TestMissingSnapshot()
    {
        await StartAllAsync(CreateSnapshotSource(1)).ConfigureAwait(false);
        PatternSnapshotSink sink = new();
        _transports[Node1].FetchSnapshot(Group, new SnapshotOrder(Node2, CreateLogPosition(11), WithoutState: false), sink);
        await ExpectFetchEndAsync(sink, "2").ConfigureAwait(false);
        PatternSnapshotSink noSourceSink = new();
        _transports[Node1].FetchSnapshot(Group, new SnapshotOrder(Node3, CreateLogPosition(1), WithoutState: false), noSourceSink);
        await ExpectFetchEndAsync(noSourceSink, "3").ConfigureAwait(false);
    }

    private async Task TestUnreadableSnapshot()
    {
        PatternSnapshotSource source = CreateSnapshotSource(3_000_000);
        source.Reading = offset => _ = offset > 0 ? throw new IOException("bad sector") : offset;
        await StartAllAsync(source).ConfigureAwait(false);
        await ExpectFetchEndAsync(StartSnapshotFetch(Group), "bad sector").ConfigureAwait(false);
        await WaitUntilAsync(() => source.Open == 0, "the snapshot is closed").ConfigureAwait(false);
    }

    private async Task TestFetchCancellation()
    {
        PatternSnapshotSource source = CreateSnapshotSource(long.MaxValue / 2);
        await StartAllAsync(source).ConfigureAwait(false);
        PatternSnapshotSink firstSink = StartSnapshotFetch(Group);
        await WaitUntilAsync(() => firstSink.Begins.Count > 0, "the first fetch has started").ConfigureAwait(false);
        PatternSnapshotSink secondSink = StartSnapshotFetch(Group);
        await ExpectFetchEndAsync(firstSink, "").ConfigureAwait(false);
        await WaitUntilAsync(() => secondSink.Begins.Count > 0, "the second fetch has started").ConfigureAwait(false);
        _transports[Node1].StopFetching(Group);
        await ExpectFetchEndAsync(secondSink, "").ConfigureAwait(false);
        PatternSnapshotSink thirdSink = StartSnapshotFetch(Group);
        await StopAsync(Node1).ConfigureAwait(false);
        await ExpectFetchEndAsync(thirdSink, "").ConfigureAwait(false);
    }

    private static PatternSnapshotSource CreateSnapshotSource(long length) =>
        new(3, CreateLogPosition(10), length) { Configuration = DetailedConfiguration };

    private static LogPosition CreateLogPosition(long index) => new(new Term(2), new LogIndex(index));

    private static Heartbeat NewHeartbeat(NodeId from, NodeId to, long round) =>
        new() { Header = new(Group, from, to, new Term(1)), Commit = LogIndex.Zero, Round = round };

    private static AppendRequest NewAppendRequest(NodeId from, NodeId to, byte[] payload) => new()
    {
        Header = new(Group, from, to, new Term(2)),
        Previous = CreateLogPosition(9),
        Commit = LogIndex.Zero,
        Entries = new Entry[] { new(CreateLogPosition(10), EntryKind.Command, payload) },
    };

    private static ReadOnlySpan<byte> PayloadOf(AppendRequest message) => message.Entries.Span[0].Payload.Span;

    private static void Require(bool condition, string description)
    {
        if (!condition)
            throw new TransportFaultException($"Expected that {description}.");
    }

    private static async Task WaitUntilAsync(Func<bool> condition, string description, Action? resend = null)
    {
        using CancellationTokenSource deadline = new(WaitTimeout, TimeProvider.System);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(5), TimeProvider.System);
        while (!condition())
        {
            resend?.Invoke();
            try
            {
                await timer.WaitForNextTickAsync(deadline.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                throw new TransportFaultException($"Timed out after {WaitTimeout} waiting until {description}.");
            }
        }
    }

    // Expects the fetch to fail with a reason that contains the given text, or to succeed if the text is null.
    private static async Task ExpectFetchEndAsync(PatternSnapshotSink sink, string? expectedFailureText)
    {
        string? failureReason = await sink.Ended.WaitAsync(WaitTimeout, TimeProvider.System).ConfigureAwait(false);
        bool isExpected = expectedFailureText is null
            ? failureReason is null
            : failureReason?.Contains(expectedFailureText, StringComparison.Ordinal) == true;
        Require(isExpected, $"a fetch ends with \"{expectedFailureText}\" (it ended with \"{failureReason}\")");
    }

    private async Task StartAllAsync(ISnapshotSource? node2Snapshots = null)
    {
        await StartAsync(Node1).ConfigureAwait(false);
        await StartAsync(Node2, node2Snapshots).ConfigureAwait(false);
        await StartAsync(Node3).ConfigureAwait(false);
    }

    private async Task StartAsync(NodeId member, ISnapshotSource? snapshots = null, LogFormatRange? formats = null)
    {
        TransportRecorder recorder = new() { SupportedFormats = formats ?? LogFormatRange.First };
        ITransport transport = await _harness.StartAsync(member, recorder, snapshots).ConfigureAwait(false);
        transport.UpdatePeers(AddressesOf(Node1, Node2, Node3));
        (_transports[member], _recorders[member]) = (transport, recorder);
    }

    private async Task StopAsync(NodeId member)
    {
        _transports.Remove(member);
        await _harness.StopAsync(member).ConfigureAwait(false);
    }

    private Dictionary<NodeId, EndPoint> AddressesOf(params NodeId[] members) => members.ToDictionary(member => member, _harness.AddressOf);

    private void Send(Message message)
    {
        _transports[message.From].Send(message);
        _transports[message.From].Flush();
    }

    private PatternSnapshotSink StartSnapshotFetch(GroupId group)
    {
        PatternSnapshotSink sink = new();
        StartSnapshotFetch(group, sink);
        return sink;
    }

    private void StartSnapshotFetch(GroupId group, PatternSnapshotSink sink) =>
        _transports[Node1].FetchSnapshot(group, new SnapshotOrder(Node2, CreateLogPosition(5), WithoutState: false), sink);

    private async Task ExpectDeliveryAsync(NodeId from, NodeId to)
    {
        long round = 5000 + _recorders[to].Messages.Count;
        await WaitUntilAsync(
            () => _recorders[to].Messages.OfType<Heartbeat>().Any(heartbeat => heartbeat.From == from && heartbeat.Round == round),
            $"member {to} receives a message from member {from}", () => Send(NewHeartbeat(from, to, round))).ConfigureAwait(false);
    }
}
