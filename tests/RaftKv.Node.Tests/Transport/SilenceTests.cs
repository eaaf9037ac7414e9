using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Transport;

/// <summary>
/// Source: <see cref="KeepaliveMonitor"/>, <see cref="SnapshotFetcher"/>, <see cref="SocketDialer"/>: a dead peer is distinguished from a slow one.
/// </summary>
public sealed class SilenceTests : IAsyncDisposable
{
    private const int LostEvent = 21;
    private const int RefusedEvent = 23;
    private const string Silent = "nothing was received from it for 1 s";

    private static readonly TimeSpan Short = TimeSpan.FromSeconds(1);
    private static readonly ProxyFaults Stalled = new() { StallsThere = true, StallsBack = true };
    private static readonly LogPosition Position = new(new Term(3), new LogIndex(1000));
    private static readonly SnapshotOrder Order = new(new NodeId(2), Position, WithoutState: false);

    private readonly List<IAsyncDisposable> _open = [];

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Both_ends_close_a_connection_that_receives_nothing(bool isSecure)
    {
        using TestAuthority authority = new();
        ICertificateSource? Of(long member) => isSecure ? new SettableCertificates(authority.Issue(member)) : null;
        TcpMember one = Open(new TcpMember(1) { SilenceTimeout = Short, Certificates = Of(1) });
        TcpMember two = Open(new TcpMember(2) { SilenceTimeout = Short, Certificates = Of(2) });
        FaultProxy proxy = Open(new FaultProxy(two.Address, seed: 1));
        two.Start((1, one.Address));
        one.Start((2, proxy.EndPoint));
        await ArrivesAsync(one, two);
        proxy.Faults = Stalled;
        await Until.True(() => Reports(one, LostEvent, Silent) && Reports(two, RefusedEvent, Silent), "both notice");
        proxy.Faults = ProxyFaults.None;
        await ArrivesAsync(one, two);
    }

    [Long]
    [Fact]
    public async Task A_member_sends_keepalives_while_idle_or_under_back_pressure()
    {
        TcpMember one = Open(new TcpMember(1));
        TcpMember two = Open(new TcpMember(2));
        FaultProxy proxy = Open(new FaultProxy(two.Address, seed: 1));
        two.Start((1, one.Address));
        one.Start((2, proxy.EndPoint));
        await ArrivesAsync(one, two);
        long idle = proxy.PassedBytes;
        await Until.True(() => proxy.PassedBytes >= idle + 4 * PeerFrameCodec.HeaderBytes, "signs of life pass");
        two.Received.Room = new TaskCompletionSource().Task;
        await ArrivesAsync(one, two);
        proxy.Faults = new ProxyFaults { StallsThere = true };
        long full = proxy.PassedBytes;
        await Until.True(() => proxy.PassedBytes >= full + 4 * PeerFrameCodec.HeaderBytes, "signs of life come back");
    }

    [Long]
    [Fact]
    public async Task A_fetch_from_a_frozen_member_fails_long_before_the_stall_timeout()
    {
        PatternSnapshotSource source = new(99, Position, 8 * SnapshotChunkCodec.ChunkBytesMax);
        TcpMember one = Open(new TcpMember(1) { SilenceTimeout = Short, HandshakeTimeout = 5 * Short, SnapshotStallTimeout = TimeSpan.FromHours(1) });
        TcpMember two = Open(new TcpMember(2) { Snapshots = source });
        FaultProxy proxy = Open(new FaultProxy(two.Address, seed: 1));
        source.Reading = offset => proxy.Faults = offset > 0 ? Stalled : ProxyFaults.None;
        two.Start((1, one.Address));
        PatternSnapshotSink sink = new();
        one.Start((2, proxy.EndPoint)).FetchSnapshot(default, Order, sink);
        Assert.StartsWith("member 2 cannot be reached: ", await sink.Ended.WaitAsync(Until.WaitLimit), StringComparison.Ordinal);
    }

    [Long]
    [Fact]
    public async Task A_fetch_waits_for_a_responsive_member_with_a_slow_disk()
    {
        using ManualResetEventSlim disk = new();
        PatternSnapshotSource source = new(99, Position, 2 * SnapshotChunkCodec.ChunkBytesMax) { Reading = _ => disk.Wait(Until.WaitLimit) };
        TcpMember one = Open(new TcpMember(1) { SilenceTimeout = 3 * Short });
        TcpMember two = Open(new TcpMember(2) { Snapshots = source });
        FaultProxy proxy = Open(new FaultProxy(two.Address, seed: 1));
        two.Start((1, one.Address));
        one.Start((2, proxy.EndPoint));
        await ArrivesAsync(one, two);
        PatternSnapshotSink sink = new();
        one.Transport.FetchSnapshot(default, Order, sink);
        await Until.True(() => sink.Begins.Count > 0, "the fetch has begun");
        int accepted = proxy.ConnectionCount;
        await Until.True(() => proxy.ConnectionCount > accepted, "the member is asked whether it runs");
        disk.Set();
        Assert.Null(await sink.Ended.WaitAsync(Until.WaitLimit));
        Assert.Equal([0], sink.Begins);
    }

    [Fact]
    public void An_address_that_drops_packets_delays_neither_the_next_address_nor_a_changed_dns_record()
    {
        using DeafPort deaf = new();
        using Socket listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        IPAddress other = IPAddress.Parse("127.0.0.2");
        listener.Bind(new IPEndPoint(other, deaf.Address.Port));
        listener.Listen();
        DnsEndPoint name = new("member", deaf.Address.Port);
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));

        using Socket next = new SocketDialer(_ => [IPAddress.Loopback, other]).Dial([name], timeout.Token).Socket;
        Assert.Equal(listener.LocalEndPoint, next.RemoteEndPoint);
        int lookUps = 0;
        using Socket moved = new SocketDialer(_ => [++lookUps == 1 ? IPAddress.Loopback : other]).Dial([name], timeout.Token).Socket;
        Assert.Equal(listener.LocalEndPoint, moved.RemoteEndPoint);
    }

    [Long]
    [Fact]
    public void A_member_is_dialed_at_its_last_address_during_a_dns_outage()
    {
        using Socket listener = Loopback.Bind();
        listener.Listen();
        using ManualResetEventSlim over = new();
        Func<IPAddress[]> response = () => [IPAddress.Loopback];
        SocketDialer dialer = new(_ => response());
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        void Dial() => dialer.Dial([new DnsEndPoint("member", Loopback.AddressOf(listener).Port)], timeout.Token).Socket.Dispose();

        Dial();
        response = () => throw new SocketException((int)SocketError.TryAgain);
        Dial();
        response = () => throw new SocketException((int)SocketError.HostNotFound);
        Assert.Equal(SocketError.HostNotFound, Assert.Throws<SocketException>(Dial).SocketErrorCode);
        response = () => over.Wait(Until.WaitLimit) ? [] : [];
        Dial();
        over.Set();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable one in _open)
            await one.DisposeAsync();
    }

    private static bool Reports(TcpMember member, int eventId, string end) =>
        member.Log.LinesOf(eventId).Any(line => line.EndsWith(end, StringComparison.Ordinal));

    private static Task ArrivesAsync(TcpMember from, TcpMember to)
    {
        int before = to.Received.Messages.Count;
        return Until.True(
            () =>
            {
                if (to.Received.Messages.Count > before)
                    return true;
                from.Transport.Send(new TimeoutNow { Header = new(default, from.Id, to.Id, new Term(1)) });
                from.Transport.Flush();
                return false;
            },
            $"a message arrives at member {to.Id}");
    }

    private T Open<T>(T opened)
        where T : IAsyncDisposable
    {
        _open.Add(opened);
        return opened;
    }
}
