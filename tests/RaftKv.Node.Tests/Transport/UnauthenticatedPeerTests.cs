using System.Net.Sockets;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Transport;

/// <summary>
/// Source: <see cref="ConnectionAcceptor"/> and <see cref="PeerSender"/>: unauthenticated clients and idle peers can use only bounded resources.
/// </summary>
[Collection(nameof(Alone))]
public sealed class UnauthenticatedPeerTests : IAsyncDisposable
{
    private const int RefusedEvent = 23;

    private readonly List<IAsyncDisposable> _open = [];

    [Fact]
    public async Task A_client_that_sends_nothing_is_disconnected_after_the_handshake_timeout()
    {
        TcpMember two = Member(new TcpMember(2) { HandshakeTimeout = TimeSpan.FromMilliseconds(30) });
        two.Start();
        using Socket silent = await Loopback.ConnectAsync(two.Address);
        Assert.Empty(await Loopback.ReadToEndAsync(silent));
        await Until.True(() => two.Log.LinesOf(RefusedEvent).Length == 1, "it is said once");
        Assert.EndsWith(": it did not complete the handshake in time", two.Log.LinesOf(RefusedEvent)[0], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_membership_connection_without_a_request_is_closed_after_a_timeout()
    {
        ManualTime time = new();
        TcpMember two = Member(new TcpMember(2) { Time = time });
        two.Start();
        using Socket silent = await IntroducedAsync(new NodeId(3), two, ConnectionPurpose.Membership);
        Assert.NotEqual(0, await silent.ReceiveAsync(new byte[1], TestContext.Current.CancellationToken));
        await Until.True(
            () =>
            {
                time.Advance(two.HandshakeTimeout);
                return two.Log.LinesOf(RefusedEvent).Length == 1;
            },
            "it is said");
        Assert.EndsWith(": it sent no request in time", two.Log.LinesOf(RefusedEvent)[0], StringComparison.Ordinal);
    }

    [Fact]
    [Long, Slow]
    public async Task Ten_thousand_idle_connections_use_few_slots_and_do_not_lock_out_a_member()
    {
        const int Flood = 10_000;
        const int KeptOpen = 300;
        const int HalfOpenMax = 16;
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { HalfOpenMax = HalfOpenMax, HandshakeTimeout = TimeSpan.FromMinutes(5) });
        two.Start((1, one.Address));
        Queue<Socket> silent = [];
        TcpTransport? from = null;
        for (int i = 0; i < Flood; i++)
        {
            silent.Enqueue(await Loopback.ConnectAsync(two.Address));
            if (silent.Count > KeptOpen)
                silent.Dequeue().Dispose();
            if (i == Flood / 2)
                from = one.Start((2, two.Address));
        }
        await Until.True(() => Arrives(from!, two), "the member got in");
        // The member has closed all but a few of the sockets that are still open here.
        await Until.True(() => silent.Count(IsClosed) >= silent.Count - HalfOpenMax, "the others are closed");
        foreach (Socket socket in silent)
            socket.Dispose();
    }

    [Fact]
    public async Task A_large_frame_that_never_ends_takes_no_more_memory_than_was_sent()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2));
        two.Start((1, one.Address), (3, one.Address));
        using Socket slow = await IntroducedAsync(new NodeId(3), two);
        byte[] frame = SealedFrame(60_000_000);
        long before = GC.GetTotalMemory(forceFullCollection: true);
        await slow.SendAsync(frame.AsMemory(0, 100_000));
        TcpTransport from = one.Start((2, two.Address));
        await Until.True(() => Arrives(from, two), "others are served");
        long after = GC.GetTotalMemory(forceFullCollection: true);
        Assert.True(after - before < 20_000_000, $"{after - before} bytes more are in use.");
        GC.KeepAlive(frame);
    }

    [Fact]
    public async Task An_incomplete_frame_closes_its_connection_after_a_timeout()
    {
        TcpMember two = Member(new TcpMember(2) { FrameTimeout = TimeSpan.FromMilliseconds(30) });
        two.Start((3, Member(new TcpMember(3)).Address));
        using Socket slow = await IntroducedAsync(new NodeId(3), two);
        await slow.SendAsync(SealedFrame(100_000).AsMemory(0, 50_000));
        await Loopback.ReadToEndAsync(slow);
        await Until.True(() => two.Log.LinesOf(RefusedEvent).Length == 1, "it is said once");
        Assert.EndsWith(": a frame did not arrive completely in time", two.Log.LinesOf(RefusedEvent)[0], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Frames_after_a_corrupted_length_do_not_keep_the_connection_open()
    {
        ManualTime time = new();
        TcpMember two = Member(new TcpMember(2) { Time = time, HandshakeTimeout = TimeSpan.FromDays(1), SilenceTimeout = TimeSpan.FromDays(1) });
        two.Start((3, Member(new TcpMember(3)).Address));
        using Socket damaged = await IntroducedAsync(new NodeId(3), two);
        await damaged.SendAsync(SealedFrame(20_000_000).AsMemory(0, 100));
        byte[] later = [.. Enumerable.Repeat(SealedFrame(100), 400).SelectMany(frame => frame)];
        await Until.True(
            () =>
            {
                damaged.Send(later, SocketFlags.None, out SocketError _);
                time.Advance(two.FrameTimeout / 20);
                return two.Log.LinesOf(RefusedEvent).Length == 1;
            },
            "it is said");
        Assert.EndsWith(": a frame did not arrive completely in time", two.Log.LinesOf(RefusedEvent)[0], StringComparison.Ordinal);
    }

    [Fact]
    public void A_complete_header_is_found_among_other_bytes_and_a_partial_one_is_not()
    {
        WireFormat format = WireFormat.ForHandshake("orders") with { Version = WireFormat.VersionMax };
        byte[] frame = SealedFrame(100);
        byte[] beginnings = [.. frame[..3], .. frame[..7], .. new byte[20], .. frame[..4]];
        Assert.False(PeerFrameCodec.ContainsHeader(beginnings, format));
        Assert.True(PeerFrameCodec.ContainsHeader([.. beginnings, .. frame], format));
        Assert.False(PeerFrameCodec.ContainsHeader(frame, format with { ClusterTag = 1 }));
    }

    [Fact]
    public void The_backoff_doubles_up_to_a_second_and_differs_between_members()
    {
        Backoff one = Backoff.ForPeerReconnects(1);
        Backoff two = Backoff.ForPeerReconnects(2);
        List<double> pauses = [];
        int equal = 0;
        for (int i = 0; i < 20; i++)
        {
            pauses.Add(one.NextDelay().TotalMilliseconds);
            equal += pauses[^1] == two.NextDelay().TotalMilliseconds ? 1 : 0;
        }
        for (int i = 0; i < pauses.Count; i++)
            Assert.InRange(pauses[i], Math.Min(1000, 20 << Math.Min(i, 6)) / 2.0, Math.Min(1000, 20 << Math.Min(i, 6)));
        Assert.Equal(0, equal);
        one.Reset();
        Assert.InRange(one.NextDelay().TotalMilliseconds, 10, 20);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable member in _open)
            await member.DisposeAsync();
    }

    private static async Task<Socket> IntroducedAsync(
        NodeId self, TcpMember to, ConnectionPurpose purpose = ConnectionPurpose.Messages)
    {
        Socket socket = await Loopback.ConnectAsync(to.Address);
        OutgoingFrameBuffer hello = new(WireFormat.ForHandshake("orders"));
        hello.AddFrame(FrameKind.Hello, new HandshakeRequest
        {
            ClusterId = "orders",
            From = self,
            To = to.Id,
            Purpose = purpose,
        }.Encode());
        await socket.SendAsync(hello.WrittenMemory);
        return socket;
    }

    private static byte[] SealedFrame(int bytes)
    {
        byte[] frame = new byte[bytes];
        PeerFrameCodec.WriteHeader(frame, FrameKind.Messages, WireFormat.ForHandshake("orders") with { Version = WireFormat.VersionMax });
        return frame;
    }

    private static bool IsClosed(Socket socket) => socket.Poll(0, SelectMode.SelectRead);

    private static bool Arrives(TcpTransport from, TcpMember to)
    {
        from.Send(new TimeoutNow { Header = new(default, new NodeId(1), to.Id, new Term(1)) });
        from.Flush();
        return !to.Received.Messages.IsEmpty;
    }

    private TcpMember Member(TcpMember member)
    {
        _open.Add(member);
        return member;
    }
}
