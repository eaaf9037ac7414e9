using System.Net;
using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: docs/internals/wire.md, "The urgent connection". A receiver without room backs up the main connection.</summary>
public sealed class UrgentConnectionTests
{
    private const int AcceptedEvent = 22;
    private const int RefusedEvent = 23;

    private static readonly MessageHeader Header = new(default, new NodeId(1), new NodeId(2), new Term(1));

    private long _round;

    [Theory, InlineData("plain"), InlineData("secret"), InlineData("certificates")]
    public async Task Heartbeats_and_renewals_pass_a_backed_up_connection_which_still_carries_everything(string protection)
    {
        using TestAuthority authority = new();
        TcpMember Create(long id) => new(id)
        {
            HasUrgentConnections = true,
            SharedSecret = protection == "secret" ? "q7Lm2Xw9Rt4Vb8Nc1Zk5Hs3Jd6Fg0PaYe" : null,
            Certificates = protection == "certificates" ? new SettableCertificates(authority.Issue(id)) : null,
        };
        await using TcpMember one = Create(1), two = Create(2);
        TaskCompletionSource room = await ConnectAndBackUpAsync(one, two);

        await SendUntilAsync(one, () => !two.Received.UrgentCopies.IsEmpty, "a heartbeat passes");
        one.Transport.Send(new TimeoutNow { Header = Header });
        ((IHostTransport)one.Transport).SendUrgentCopy(two.Id, default, static () => new byte[] { 7 });
        await SendUntilAsync(one, () => !two.Received.Datagrams.IsEmpty, "a datagram passes");
        room.SetResult();

        await Until.True(() => two.Received.Messages.OfType<Heartbeat>().LastOrDefault()?.Round == _round, "the originals arrive");
        Assert.All(two.Received.UrgentCopies, static copy => Assert.IsType<Heartbeat>(copy));
        Assert.Single(two.Received.Messages.OfType<TimeoutNow>());
        Assert.Empty(two.Log.LinesOf(RefusedEvent));
    }

    [Fact]
    public async Task Copies_do_not_count_once_the_main_connection_has_delivered_nothing_for_an_election_timeout()
    {
        await using TcpMember one = new(1) { HasUrgentConnections = true };
        await using TcpMember two = new(2) { HasUrgentConnections = true, ElectionTimeout = TimeSpan.FromMilliseconds(100) };
        await ConnectAndBackUpAsync(one, two);
        long bytes = two.Received.ReceivedBytes;

        await SendUntilAsync(one, () => two.Received.ReceivedBytes > bytes + 300, "several copies have been read");

        Assert.Empty(two.Received.UrgentCopies);
    }

    [Fact]
    public async Task A_peer_that_does_not_announce_an_urgent_connection_gets_neither_that_nor_an_echo()
    {
        await using TcpMember one = new(1) { HasUrgentConnections = true, ElectionTimeout = TimeSpan.FromMilliseconds(1) };
        await using TcpMember former = new(2);
        former.Start((1, one.Address));
        one.Start((2, former.Address));

        await SendUntilAsync(one, () => former.Received.Messages.Count > 500, "many heartbeats arrive");

        Assert.Empty(former.Log.LinesOf(RefusedEvent));
        Assert.Single(former.Log.LinesOf(AcceptedEvent));
    }

    // A peer's urgent handshake follows its main one, so each peer still needs only one slot.
    [Fact]
    public async Task As_many_peers_as_there_are_handshake_slots_open_both_connections_at_once_from_one_address()
    {
        const int PeerCount = 8;
        await using TcpMember hub = new(100) { HasUrgentConnections = true, HalfOpenMax = PeerCount };
        await using TcpRelay address = new(hub.Address.Port);
        TcpMember[] peers =
            [.. Enumerable.Range(1, PeerCount).Select(static id => new TcpMember(id) { HasUrgentConnections = true, ElectionTimeout = Millis(1) })];
        TaskCompletionSource room = new();
        try
        {
            hub.Received.Room = room.Task;
            hub.Start([.. peers.Select(static peer => (peer.Id.Value, (EndPoint)peer.Address))]);
            Array.ForEach(peers, peer => peer.Start((hub.Id.Value, AddressOf(address))));

            await Until.True(
                () =>
                {
                    for (int count = 0; count < 20; count++)
                        Array.ForEach(peers, peer => SendHeartbeat(peer, hub));
                    return hub.Received.UrgentCopies.DistinctBy(static copy => copy.From).Count() == PeerCount;
                },
                "each peer uses an urgent connection");

            Assert.Equal(2 * PeerCount, address.AcceptedCount);
            Assert.Empty(hub.Log.LinesOf(RefusedEvent));
        }
        finally
        {
            room.SetResult();
            await Task.WhenAll(peers.Select(static peer => peer.DisposeAsync().AsTask()));
        }
    }

    [Fact]
    public async Task A_broken_urgent_connection_is_replaced_and_an_exit_is_still_noticed()
    {
        await using TcpMember one = new(1) { HasUrgentConnections = true }, two = new(2) { HasUrgentConnections = true };
        TaskCompletionSource room = await ConnectAndBackUpAsync(one, two);
        int unreachableCount = one.Received.Unreachable;
        two.Received.BreaksNextUrgentConnection = true;

        await SendUntilAsync(one, () => !two.Received.UrgentCopies.IsEmpty, "a heartbeat passes on a second urgent connection");

        Assert.False(two.Received.BreaksNextUrgentConnection);
        Assert.Equal(unreachableCount, one.Received.Unreachable);
        room.SetResult();
        two.Received.Gone.Clear();
        await one.Transport.DisposeAsync();
        await Until.True(() => !two.Received.Gone.IsEmpty, "both connections have ended");
    }

    [Fact]
    public async Task A_new_statement_precedes_the_copies_and_an_older_one_does_not_replace_it()
    {
        OriginMarkers firstOrigins = new(new MemoryDirectory()), secondOrigins = new(new MemoryDirectory());
        PeerOriginTable histories = new(secondOrigins);
        ClusterIdentityTracker first = Track(1, new PeerOriginTable(firstOrigins)), second = Track(2, histories);
        await using TcpMember one = new(1) { HasUrgentConnections = true, Register = first };
        await using TcpMember two = new(2) { HasUrgentConnections = true, Register = second };
        await ConnectAndBackUpAsync(one, two);
        await SendUntilAsync(one, () => !two.Received.UrgentCopies.IsEmpty, "a heartbeat passes");
        MemberIdentityInfo olderStatement = first.GetOwnIdentityToSend(two.Id);
        Assert.Equal(SplitBrainCheckSupport.SameOrigins, histories.SupportOf(one.Id));

        firstOrigins.Set(default, GroupOrigin.Empty);
        first.OnOriginChanged();
        long round = _round;
        await SendUntilAsync(one, () => two.Received.UrgentCopies.OfType<Heartbeat>().Any(copy => copy.Round > round), "a later heartbeat passes");

        Assert.Equal(SplitBrainCheckSupport.OtherOrigins, histories.SupportOf(one.Id));
        second.RecordOriginsDigest(one.Id, olderStatement);
        Assert.Equal(SplitBrainCheckSupport.OtherOrigins, histories.SupportOf(one.Id));
        second.RecordOriginsDigest(one.Id, olderStatement with { ProcessInstanceId = 9 });
        Assert.Equal(SplitBrainCheckSupport.SameOrigins, histories.SupportOf(one.Id));
    }

    [Fact]
    public void A_connection_counts_as_backed_up_from_a_late_echo_until_a_quick_one()
    {
        BacklogDetector backlog = new(TimeSpan.FromSeconds(1));
        Assert.False(backlog.TryBeginEcho(totalBytes: 500, Millis(1000)));
        Assert.True(backlog.TryBeginEcho(totalBytes: 5000, Millis(1100)));
        Assert.False(backlog.IsBackedUp(Millis(1250)));
        Assert.True(backlog.IsBackedUp(Millis(1350)));
        Assert.False(backlog.TryBeginEcho(totalBytes: 9000, Millis(1400)));

        backlog.OnEcho(Millis(2000));
        Assert.True(backlog.IsBackedUp(Millis(2000)));
        Assert.True(backlog.TryBeginEcho(totalBytes: 5000, Millis(2100)));
        backlog.OnEcho(Millis(2110));
        Assert.False(backlog.IsBackedUp(Millis(9000)));
    }

    [Fact]
    public void A_flood_of_datagrams_gets_only_a_few_kilobytes_of_copies_in_a_second()
    {
        DatagramCopyBudget budget = new();

        int sentCount = Enumerable.Range(0, 10_000).Count(millis => budget.TrySpend(bytes: 1000, Millis(millis)));

        Assert.InRange(sentCount, 80, 100);
    }

    private static TimeSpan Millis(int count) => TimeSpan.FromMilliseconds(count);

    private static IPEndPoint AddressOf(TcpRelay relay) => new(IPAddress.Loopback, relay.Port);

    private static ClusterIdentityTracker Track(long id, PeerOriginTable histories)
    {
        ClusterIdentityTracker tracker = new(new NodeId(id), "orders", processInstanceId: id) { PeerOrigins = histories };
        tracker.OnConfigurationChanged(default, Configuration.Of(1, 2));
        return tracker;
    }

    // The first message blocks the reader, and is too small to request an echo.
    private async Task<TaskCompletionSource> ConnectAndBackUpAsync(TcpMember one, TcpMember two)
    {
        TaskCompletionSource room = new();
        two.Received.Room = room.Task;
        two.Start((1, one.Address));
        one.Start((2, two.Address));
        await Until.True(() => one.Transport.PeerFormats.Count == 1, "the main connection is open");
        SendHeartbeat(one);
        await Until.True(() => !two.Received.Messages.IsEmpty, "the reader waits for room");
        return room;
    }

    private Task SendUntilAsync(TcpMember from, Func<bool> condition, string description) => Until.True(
        () =>
        {
            for (int count = 0; count < 20; count++)
                SendHeartbeat(from);
            return condition();
        },
        description);

    private void SendHeartbeat(TcpMember from, TcpMember? to = null)
    {
        MessageHeader header = to is null ? Header : new(default, from.Id, to.Id, new Term(1));
        from.Transport.Send(new Heartbeat { Header = header, Commit = default, Round = ++_round });
        from.Transport.Flush();
    }
}
