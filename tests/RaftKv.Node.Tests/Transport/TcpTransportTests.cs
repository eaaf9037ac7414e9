using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftKv.Node.Driver;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="TcpTransport"/>: an invalid peer is rejected with one log line, and other peers are not affected.</summary>
public sealed class TcpTransportTests : IAsyncDisposable
{
    private const int RefusedEvent = 23;
    private const int LostEvent = 21;
    private const int DisconnectedEvent = 143;
    private const int EndedEvent = 144;

    private static readonly NodeId One = new(1);
    private static readonly NodeId Two = new(2);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private static readonly WireFormat Form = WireFormat.ForHandshake("orders") with { Version = WireFormat.VersionMax };

    private readonly LineLogger _log = new();
    private readonly RecordingReceiver _atOne = new();
    private readonly RecordingReceiver _atTwo = new();
    private readonly Socket _socketOne = Loopback.Bind();
    private readonly Socket _socketTwo = Loopback.Bind();
    private readonly List<TcpTransport> _open = [];

    [Fact]
    public async Task Messages_and_progress_arrive_in_order_in_both_directions()
    {
        TcpTransport one = Open(One, _socketOne, Two, _socketTwo, _atOne);
        TcpTransport two = Open(Two, _socketTwo, One, _socketOne, _atTwo);
        await ReachesAsync(one, Beat(One, Two, 0), _atTwo);
        await ReachesAsync(two, Beat(Two, One, 0), _atOne);
        for (int round = 1; round <= 1000; round++)
        {
            one.Send(Beat(One, Two, round));
            two.Send(Beat(Two, One, round));
        }
        one.Announce(default, new LogIndex(77));
        one.Flush();
        two.Flush();
        await Until.True(() => HasReceived(_atOne, 1000) && HasReceived(_atTwo, 1000) && _atTwo.Applied == 77, "all arrived");
        foreach (RecordingReceiver receiver in (RecordingReceiver[])[_atOne, _atTwo])
            Assert.Equal(Enumerable.Range(1, 1000).Select(n => (long)n), Rounds(receiver).Where(round => round > 0));
        Assert.Empty(_log.LinesOf(RefusedEvent));
    }

    [Fact]
    public async Task A_delayed_commit_message_keeps_its_order_and_is_sent_even_if_no_message_follows()
    {
        TcpTransport one = Open(One, _socketOne, Two, _socketTwo, _atOne);
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        await ReachesAsync(one, Beat(One, Two, 1), _atTwo);
        long[] rounds = [.. Enumerable.Range(2, 100).SelectMany(round => (long[])[round, 0])];
        foreach (long round in rounds)
        {
            one.Send(Beat(One, Two, round));
            one.Flush();
        }
        await Until.True(() => Rounds(_atTwo).Count(round => round != 1) == rounds.Length, "all arrived");
        Assert.Equal(rounds, Rounds(_atTwo).Where(round => round != 1));
    }

    [Theory]
    [InlineData("GET / HTTP/1.1\r\n\r\n", "it does not speak this protocol")]
    [InlineData("RK\u0009.................", "it speaks another version of this protocol")]
    public async Task Garbage_is_rejected_with_one_log_line_while_other_peers_continue(string garbage, string reason)
    {
        TcpTransport one = Open(One, _socketOne, Two, _socketTwo, _atOne);
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        await ReachesAsync(one, Beat(One, Two, 1), _atTwo);
        using Socket outsider = await Loopback.ConnectAsync(Loopback.AddressOf(_socketTwo));
        string address = outsider.LocalEndPoint!.ToString()!;
        await outsider.SendAsync(Encoding.ASCII.GetBytes(garbage));
        await Loopback.ReadToEndAsync(outsider);
        await Until.True(() => _log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.Equal([$"Node 2 closed the connection from {address}: {reason}"], _log.LinesOf(RefusedEvent));
        await ReachesAsync(one, Beat(One, Two, 2), _atTwo);
    }

    [Fact]
    public async Task A_node_of_another_cluster_is_rejected_and_both_sides_log_it()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        Open(One, _socketOne, Two, _socketTwo, _atOne, cluster: "other");
        await Until.True(() => _log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.EndsWith("it belongs to another cluster", _log.LinesOf(RefusedEvent)[0], StringComparison.Ordinal);
        await Until.True(() => WasLost("another cluster"), "the other side knows");
    }

    [Fact]
    public async Task Dialing_the_wrong_member_logs_which_member_was_reached()
    {
        NodeId three = new(3);
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        Open(One, _socketOne, three, _socketTwo, _atOne);
        string expected = "it refused us: it looks for member 3, this is member 2";
        await Until.True(() => WasLost(expected), "the refusal is logged");
    }

    [Fact]
    public async Task An_absent_peer_is_a_warning_only_once_it_has_stayed_away()
    {
        ManualTime time = new();
        using ReservedPort absent = new();
        using (Socket closed = absent.Bind())
            Open(One, _socketOne, Two, closed, _atOne, time: time);
        await Until.True(() => _log.LinesOf(DisconnectedEvent).Length > 0, "the outage is logged");
        Assert.Empty(_log.LinesOf(LostEvent));

        await Until.True(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(20));
                return _log.LinesOf(LostEvent).Length > 0;
            },
            "the outage has become a warning");
    }

    [Fact]
    public async Task A_peer_that_rejects_the_handshake_is_a_warning_at_once()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        Open(One, _socketOne, new NodeId(3), _socketTwo, _atOne, time: new ManualTime());

        await Until.True(() => WasLost("this is member 2"), "the rejection is a warning");
    }

    [Fact]
    public async Task A_member_that_resets_its_connection_causes_no_warning()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        using Socket member = await IntroducedAsync(One);
        await member.ReceiveAsync(new byte[1], Token);

        member.Close(timeout: 0);

        await Until.True(() => _log.LinesOf(EndedEvent).Length + _log.LinesOf(RefusedEvent).Length > 0, "the end of the connection is logged");
        Assert.Empty(_log.LinesOf(RefusedEvent));
    }

    [Fact]
    public void Suppressed_repeats_are_a_warning_only_if_the_line_is_one()
    {
        ManualTime time = new();
        using ConnectionLogger log = new(_log, One, time);
        for (int i = 0; i < 2; i++)
        {
            log.PeerConnected(Two, Loopback.AddressOf(_socketTwo));
            log.AcceptFailed("too many open files");
        }

        time.Advance(ConnectionLogger.RepeatSuppressionInterval);

        Assert.EndsWith("too many open files", Assert.Single(_log.LinesOf(27)), StringComparison.Ordinal);
        Assert.Contains("it sends to member 2", Assert.Single(_log.LinesOf(145)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_non_member_with_a_valid_handshake_is_rejected()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        using Socket outsider = await IntroducedAsync(new NodeId(9));
        string output = Encoding.UTF8.GetString(await Loopback.ReadToEndAsync(outsider));
        Assert.Contains("it says it is member 9, which is no other member here", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Both_sides_warn_if_a_node_is_still_not_a_peer_after_its_first_attempt()
    {
        ManualTime time = new();
        using Socket absent = Loopback.Bind();
        Open(Two, _socketTwo, new NodeId(3), absent, _atTwo, time: new ManualTime());
        Open(One, _socketOne, Two, _socketTwo, _atOne, time: time);
        await Until.True(() => _log.LinesOf(23).Length > 0, "member 2 warns");
        await Until.True(() => _atOne.Unreachable > 0 && time.Waiting > 0, "member 1 pauses before it tries again");
        Assert.Empty(_log.LinesOf(21));

        time.Advance(TimeSpan.FromSeconds(10));

        await Until.True(() => _log.LinesOf(21).Length > 0, "member 1 warns");
        Assert.Contains("no other member here", _log.LinesOf(21)[0], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_frame_announced_over_the_limit_ends_the_connection_at_once()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        using Socket member = await IntroducedAsync(One);
        byte[] frame = new byte[PeerFrameCodec.HeaderBytes];
        PeerFrameCodec.WriteHeader(frame, FrameKind.Messages, Form);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(8), 0x8000_0000);
        await member.SendAsync(frame, TestContext.Current.CancellationToken);
        await Loopback.ReadToEndAsync(member);
        await Until.True(() => _log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.EndsWith("it announced a frame over the limit", Assert.Single(_log.LinesOf(RefusedEvent)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_peer_is_accepted_only_if_it_supports_a_common_protocol_version()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        using (Socket newer = await IntroducedAsync(One, versionMin: 2, versionMax: 3))
        {
            string output = Encoding.UTF8.GetString(await Loopback.ReadToEndAsync(newer));
            Assert.Contains("it supports versions 2 to 3 of this protocol, this member 1 to 1", output, StringComparison.Ordinal);
        }
        await Until.True(() => _log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.Single(_log.LinesOf(RefusedEvent));
        using Socket both = await IntroducedAsync(One, versionMin: 0, versionMax: 9);
        byte[] welcome = new byte[PeerFrameCodec.HeaderBytes + 2];
        for (int count = 0; count < welcome.Length;)
            count += await both.ReceiveAsync(welcome.AsMemory(count), TestContext.Current.CancellationToken);
        Assert.Equal((FrameKind.Welcome, 1), ((FrameKind)welcome[3], welcome[PeerFrameCodec.HeaderBytes]));
    }

    [Fact]
    public async Task A_message_with_another_sender_id_closes_the_connection()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo);
        using Socket member = await IntroducedAsync(One);
        OutgoingFrameBuffer frames = new(Form);
        frames.BeginFrame();
        frames.AddMessage(Beat(new NodeId(3), Two, 1));
        frames.EndFrame(FrameKind.Messages);
        await member.SendAsync(frames.WrittenMemory, TestContext.Current.CancellationToken);
        await Loopback.ReadToEndAsync(member);
        await Until.True(() => _log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.EndsWith("a frame is malformed", Assert.Single(_log.LinesOf(RefusedEvent)), StringComparison.Ordinal);
        Assert.Empty(_atTwo.Messages);
    }

    [Fact]
    public async Task Half_open_connections_do_not_keep_a_member_out()
    {
        Open(Two, _socketTwo, One, _socketOne, _atTwo, halfOpenMax: 4);
        List<Socket> silent = [];
        for (int i = 0; i < 20; i++)
            silent.Add(await Loopback.ConnectAsync(Loopback.AddressOf(_socketTwo)));
        TcpTransport one = Open(One, _socketOne, Two, _socketTwo, _atOne);
        await ReachesAsync(one, Beat(One, Two, 1), _atTwo);
        silent.ForEach(socket => socket.Dispose());
    }

    [Fact]
    public async Task A_restarted_peer_is_reconnected()
    {
        using ReservedPort port = new();
        Socket first = port.Bind();
        TcpTransport two = Open(Two, first, One, _socketOne, _atTwo);
        TcpTransport one = Open(One, _socketOne, Two, first, _atOne);
        one.Announce(default, new LogIndex(5));
        await ReachesAsync(one, Beat(One, Two, 1), _atTwo);
        int before = _atOne.Unreachable;
        await two.DisposeAsync();
        await Until.True(() => _atOne.Unreachable > before, "the loss is reported");
        RecordingReceiver reborn = new();
        Open(Two, port.Bind(), One, _socketOne, reborn);
        await ReachesAsync(one, Beat(One, Two, 2), reborn);
        await Until.True(() => reborn.Applied == 5, "the progress is told again");
    }

    [Fact]
    public async Task A_non_member_is_rejected_but_can_then_be_added_at_its_advertised_address()
    {
        EndPoint addressOfOne = Loopback.AddressOf(_socketOne);
        TcpTransport one = Open(One, _socketOne, Two, _socketTwo, _atOne, knowsItself: true);
        TcpTransport two = Open(Two, _socketTwo, new NodeId(3), _socketTwo, _atTwo);
        await Until.True(() => !_atTwo.Knocks.IsEmpty, "the stranger is heard of");
        Assert.Equal((One, addressOfOne), _atTwo.Knocks.First());
        two.UpdatePeers(new Dictionary<NodeId, EndPoint> { [One] = addressOfOne });
        MemberNotice notice = new(new GroupId(3), new LogIndex(9), true, Configuration.Parse("voters=(2 4) addresses=(4:db4:80)"));
        await Until.True(
            () =>
            {
                one.Send(Beat(One, Two, 1));
                one.Flush();
                two.SendMembers(One, notice);
                two.Flush();
                return !_atOne.Notices.IsEmpty && !_atTwo.Messages.IsEmpty;
            },
            "they talk to each other");
        Assert.Equal(notice, _atOne.Notices.First());
    }

    // A thread that holds the send lock while another flushes must check the queue afterwards, or must not take the lock.
    [Long]
    [Fact]
    public async Task Flushed_messages_are_sent_while_another_thread_reads_the_peer_formats()
    {
        CountingReceiver received = new();
        Open(Two, _socketTwo, One, _socketOne, received);
        TcpTransportOptions options = new()
        {
            Self = One,
            ClusterId = "orders",
            Peers = TcpMember.Map(),
            Listener = _socketOne,
            Seed = 1,
            HandshakeTimeout = Until.WaitLimit,
            SilenceTimeout = Until.WaitLimit,
        };
        EndPoint address = Loopback.AddressOf(_socketTwo);
        WorkerPool threads = new("sender test", 2);
        using PeerSender sender =
            new(options, Two, address, new PeerConnector(options, () => ""), new SendQueueMemoryLimiter(1024 * 1024), _atOne, threads);
        threads.Enqueue(sender.Run);
        await Until.True(() => sender.PeerFormats is not null, "the members are connected");
        Task requesting = Task.Run(
            () =>
            {
                while (sender.PeerFormats is not null)
                {
                }
            },
            Token);
        int left = 0;
        do
        {
            sender.Send(Beat(One, Two, left));
            sender.Flush();
        }
        while (await received.Arrived.WaitAsync(TimeSpan.FromSeconds(30), Token) && ++left < 2000);
        sender.Dispose();
        await threads.StopAsync();
        await requesting;
        Assert.Equal(2000, left);
    }

    [Fact]
    public void A_full_queue_rejects_a_message()
    {
        int bytes = OutgoingFrameBuffer.EncodedSize(Beat(One, Two, 1));
        SendQueueMemoryLimiter room = new(2 * bytes - 1);
        PeerSendQueue queue = new(room);
        Assert.True(queue.TryAdd(Beat(One, Two, 1)));
        Assert.False(queue.TryAdd(Beat(One, Two, 2)));
        OutgoingFrameBuffer portion = Assert.Single(queue.TakeForSending(out _, out _));
        Assert.False(queue.TryAdd(Beat(One, Two, 2)));
        Assert.Equal(bytes, room.UsedBytes);
        queue.ReturnToPool(portion);
        Assert.Equal(0, room.UsedBytes);
        Assert.True(queue.TryAdd(Beat(One, Two, 3)));
    }

    [Fact]
    public void A_stuck_peer_uses_only_its_own_share_and_a_removed_peer_frees_it()
    {
        int bytes = OutgoingFrameBuffer.EncodedSize(Beat(One, Two, 1));
        SendQueueMemoryLimiter room = new(10 * bytes);
        room.SetPeerCount(2);
        PeerSendQueue stuck = new(room);
        PeerSendQueue other = new(room);
        Assert.Equal(5, Enumerable.Range(0, 100).Count(n => stuck.TryAdd(Beat(One, Two, n))));
        Assert.Equal(5, Enumerable.Range(0, 100).Count(n => other.TryAdd(Beat(One, Two, n))));
        Assert.Equal(10 * bytes, room.UsedBytes);
        OutgoingFrameBuffer taken = Assert.Single(stuck.TakeForSending(out _, out _));
        stuck.Close();
        Assert.Equal(5 * bytes, room.UsedBytes);
        stuck.ReturnToPool(taken);
        Assert.False(stuck.TryAdd(Beat(One, Two, 1)));
        other.Clear();
        Assert.Equal(0, room.UsedBytes);
    }

    [Fact]
    public void An_empty_queue_accepts_a_message_that_is_larger_than_its_share()
    {
        PeerSendQueue queue = new(new SendQueueMemoryLimiter(1));
        Assert.True(queue.TryAdd(Beat(One, Two, 1)));
        Assert.False(queue.TryAdd(Beat(One, Two, 2)));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (TcpTransport transport in _open)
            await transport.DisposeAsync();
        _socketOne.Dispose();
        _socketTwo.Dispose();
    }

    private static Heartbeat Beat(NodeId from, NodeId to, long round) =>
        new() { Header = new(default, from, to, new Term(1)), Commit = LogIndex.Zero, Round = round };

    private static IEnumerable<long> Rounds(RecordingReceiver receiver) => receiver.Messages.Select(message => ((Heartbeat)message).Round);

    private static bool HasReceived(RecordingReceiver receiver, long round) => Rounds(receiver).Contains(round);

    // A message that is sent before the connection is open may be lost, so resend it until it arrives.
    private static Task ReachesAsync(TcpTransport from, Heartbeat beat, RecordingReceiver at) => Until.True(
        () =>
        {
            if (HasReceived(at, beat.Round))
                return true;
            from.Send(beat);
            from.Flush();
            return false;
        },
        $"round {beat.Round} arrives at member {beat.To}");

    private async Task<Socket> IntroducedAsync(NodeId from, byte versionMin = 1, byte versionMax = 1)
    {
        Socket socket = await Loopback.ConnectAsync(Loopback.AddressOf(_socketTwo));
        OutgoingFrameBuffer hello = new(WireFormat.ForHandshake("orders"));
        hello.AddFrame(FrameKind.Hello, new HandshakeRequest
        {
            ClusterId = "orders",
            From = from,
            To = Two,
            Purpose = ConnectionPurpose.Messages,
            WireVersionMin = versionMin,
            WireVersionMax = versionMax,
        }.Encode());
        await socket.SendAsync(hello.WrittenMemory);
        return socket;
    }

    private bool WasLost(string reason) => _log.LinesOf(LostEvent).Any(line => line.EndsWith(reason, StringComparison.Ordinal));

    private TcpTransport Open(
        NodeId self,
        Socket listener,
        NodeId peer,
        Socket peerSocket,
        ITransportReceiver receiver,
        string cluster = "orders",
        int halfOpenMax = 128,
        bool knowsItself = false,
        ManualTime? time = null)
    {
        EndPoint peerAddress = Loopback.AddressOf(peerSocket);
        listener.Listen();
        Dictionary<NodeId, EndPoint> peers = new() { [peer] = peerAddress };
        if (knowsItself)
            peers.Add(self, Loopback.AddressOf(listener));
        TcpTransport transport = new(
            new TcpTransportOptions
            {
                Self = self,
                ClusterId = cluster,
                Peers = peers,
                Listener = listener,
                QueueBytesMax = 1024 * 1024,
                BodyBytesMax = 1024 * 1024,
                Time = time ?? TimeProvider.System,
                OutageWarningDelay = time is null ? TimeSpan.Zero : TimeSpan.FromMinutes(1),
                Logger = _log,
                Seed = 1,
                HalfOpenMax = halfOpenMax,
                HandshakeTimeout = Until.WaitLimit,
                FrameTimeout = Until.WaitLimit,
                SilenceTimeout = Until.WaitLimit,
            },
            receiver);
        transport.Start();
        _open.Add(transport);
        return transport;
    }

    private sealed class CountingReceiver : ITransportReceiver
    {
        public SemaphoreSlim Arrived { get; } = new(0);

        public ValueTask ReceiveAsync(IReadOnlyList<Message> messages, CancellationToken stopping)
        {
            Arrived.Release(messages.Count);
            return ValueTask.CompletedTask;
        }

        public void PeerApplied(NodeId peer, GroupId group, LogIndex applied)
        {
        }

        public void MembersHeard(NodeId from, MemberNotice notice)
        {
        }

        public void Knocked(NodeId node, EndPoint address)
        {
        }

        public void PeerUnreachable(NodeId peer)
        {
        }
    }
}
