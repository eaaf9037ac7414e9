using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="ITransport.FetchSnapshot"/> over TCP.</summary>
public sealed class SnapshotStreamTests : IAsyncDisposable
{
    private const long Length = 5 * 1024 * 1024 + 123;

    private static readonly LogPosition Position = new(new Term(3), new LogIndex(1000));
    private static readonly GroupId Group = new(7);

    private readonly PatternSnapshotSource _source = new(99, Position, Length);
    private readonly List<IAsyncDisposable> _open = [];

    [Fact]
    public async Task A_snapshot_arrives_complete_and_the_sender_closes_it()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source });
        two.Start((1, one.Address));
        PatternSnapshotSink sink = new();
        one.Start((2, two.Address)).FetchSnapshot(Group, Order(), sink);
        Assert.Null(await Ended(sink));
        Assert.Equal(Length, sink.Holding.Bytes);
        Assert.Equal((Position, Length), (sink.Description!.Position, sink.Description.Length!.Value));
        Assert.Equal([0], sink.Begins);
        await Until.True(() => _source.Open == 0, "the state is closed");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(SnapshotChunkCodec.ChunkBytesMax)]
    [InlineData(SnapshotChunkCodec.ChunkBytesMax + 1)]
    public async Task Snapshots_of_any_length_arrive_even_if_the_length_is_unknown_in_advance(long length)
    {
        PatternSnapshotSource source = new(5, Position, length) { SaysLength = false };
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = source });
        two.Start((1, one.Address));
        PatternSnapshotSink sink = new();
        one.Start((2, two.Address)).FetchSnapshot(Group, Order(), sink);
        Assert.Null(await Ended(sink));
        Assert.Equal((length, null), (sink.Holding.Bytes, sink.Description!.Length));
    }

    [Fact]
    public async Task A_later_fetch_resumes_where_an_earlier_one_ended()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source });
        two.Start((1, one.Address));
        TcpTransport transport = one.Start((2, two.Address));
        PatternSnapshotSink first = new();
        first.Writing = end => _ = end > 3 * SnapshotChunkCodec.ChunkBytesMax + 100_000 ? throw new IOException("the disk is full") : end;
        transport.FetchSnapshot(Group, Order(), first);
        Assert.Equal("the disk is full", await Ended(first));
        PatternSnapshotSink second = new(first.Holding);
        transport.FetchSnapshot(Group, Order(), second);
        Assert.Null(await Ended(second));
        Assert.Equal([3 * SnapshotChunkCodec.ChunkBytesMax], second.Begins);
        Assert.Equal(1, _source.Opened);
    }

    [Fact]
    public async Task An_exception_with_an_empty_message_still_aborts_a_fetch()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source });
        two.Start((1, one.Address));
        PatternSnapshotSink sink = new() { Writing = _ => throw new IOException("") };
        one.Start((2, two.Address)).FetchSnapshot(Group, Order(), sink);
        Assert.Equal("", await Ended(sink));
    }

    [Fact]
    public async Task Partial_data_of_another_snapshot_is_discarded()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source });
        two.Start((1, one.Address));
        PatternSnapshotSink sink = new(new SnapshotHolding(98, SnapshotChunkCodec.ChunkBytesMax));
        one.Start((2, two.Address)).FetchSnapshot(Group, Order(), sink);
        Assert.Null(await Ended(sink));
        Assert.Equal([0], sink.Begins);
    }

    [Fact]
    public async Task A_member_without_a_suitable_snapshot_refuses_with_the_reason()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source });
        two.Start((1, one.Address));
        PatternSnapshotSink sink = new();
        one.Start((2, two.Address)).FetchSnapshot(Group, Order(index: 2000), sink);
        Assert.Equal("member 2 refused: there is no state here that includes 3/2000", await Ended(sink));
    }

    [Fact]
    public async Task An_unreadable_snapshot_aborts_the_fetch_with_the_reason()
    {
        _source.Reading = offset => _ = offset > 0 ? throw new IOException("bad sector") : offset;
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source });
        two.Start((1, one.Address));
        PatternSnapshotSink sink = new();
        one.Start((2, two.Address)).FetchSnapshot(Group, Order(), sink);
        Assert.Equal("member 2 refused: its state cannot be read: bad sector", await Ended(sink));
        Assert.Equal(0, _source.Open);
    }

    [Fact]
    public async Task A_replaced_or_stopped_fetch_is_aborted()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source, SnapshotBytesPerSecondMax = 1024 });
        two.Start((1, one.Address));
        TcpTransport transport = one.Start((2, two.Address));
        PatternSnapshotSink first = new();
        PatternSnapshotSink second = new();
        transport.FetchSnapshot(Group, Order(), first);
        transport.FetchSnapshot(Group, Order(), second);
        Assert.Equal("the fetch was cancelled", await Ended(first));
        transport.StopFetching(Group);
        Assert.Equal("the fetch was cancelled", await Ended(second));
    }

    [Fact]
    public async Task An_abandoned_snapshot_is_closed()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source, SnapshotKeepTime = TimeSpan.FromMilliseconds(20) });
        two.Start((1, one.Address));
        TcpTransport transport = one.Start((2, two.Address));
        PatternSnapshotSink sink = new();
        sink.Writing = _ => throw new IOException("the disk is full");
        transport.FetchSnapshot(Group, Order(), sink);
        await Ended(sink);
        await Until.True(() => _source.Opened == 1 && _source.Open == 0, "the state is closed");
    }

    [Fact]
    public void The_rate_limit_delays_bytes_beyond_the_rate()
    {
        ManualTime time = new();
        ByteRateLimiter limit = new(1000, time);
        Assert.Equal(TimeSpan.Zero, limit.ReserveAndGetDelay(500));
        Assert.Equal(TimeSpan.FromMilliseconds(500), limit.ReserveAndGetDelay(500));
        time.Advance(TimeSpan.FromMilliseconds(100));
        Assert.Equal(TimeSpan.FromMilliseconds(900), limit.ReserveAndGetDelay(500));
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal(TimeSpan.Zero, limit.ReserveAndGetDelay(500));
    }

    [Fact]
    public async Task A_fetch_from_a_dead_member_times_out()
    {
        TcpMember one = Member(new TcpMember(1) { SnapshotStallTimeout = TimeSpan.FromMilliseconds(50) });
        using Socket nobody = Loopback.Bind();
        PatternSnapshotSink sink = new();
        one.Start((2, Loopback.AddressOf(nobody))).FetchSnapshot(Group, Order(), sink);
        Assert.StartsWith("nothing was received for 00:00:00.0500000", await Ended(sink), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_number_of_concurrent_snapshot_transfers_is_limited()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2) { Snapshots = _source, SnapshotStreamsMax = 1, SnapshotBytesPerSecondMax = 1024 });
        two.Start((1, one.Address));
        TcpTransport transport = one.Start((2, two.Address));
        PatternSnapshotSink first = new();
        transport.FetchSnapshot(Group, Order(), first);
        await Until.True(() => first.Begins.Count == 1, "the first is under way");
        PatternSnapshotSink second = new();
        transport.FetchSnapshot(new GroupId(8), Order(), second);
        Assert.Equal("member 2 refused: 1 snapshots are already being sent", await Ended(second));
    }

    [Fact]
    public async Task Peers_can_be_added_and_removed_while_messages_flow()
    {
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2));
        TcpTransport from = one.Start();
        TcpTransport to = two.Start((1, one.Address));
        from.UpdatePeers(TcpMember.Map((1, one.Address), (2, two.Address)));
        await Until.True(() => Arrives(from, two), "messages arrive at the new peer");
        int lost = one.Received.Unreachable;
        to.UpdatePeers(new Dictionary<NodeId, EndPoint>());
        await Until.True(() => one.Received.Unreachable > lost, "the connection is closed");
        from.UpdatePeers(new Dictionary<NodeId, EndPoint>());
        await Until.True(() => two.Log.LinesOf(144).Any(line => line.EndsWith("it is no longer a member", StringComparison.Ordinal)), "it is said");
        to.UpdatePeers(TcpMember.Map((1, one.Address)));
        from.UpdatePeers(TcpMember.Map((2, two.Address)));
        int before = two.Received.Messages.Count;
        await Until.True(() => Arrives(from, two) && two.Received.Messages.Count > before, "messages arrive again");
    }

    [Fact]
    public async Task A_peer_with_an_unusable_address_is_unreachable_until_its_address_changes()
    {
        Assert.SkipUnless(Socket.OSSupportsUnixDomainSockets, "This system has no Unix domain sockets.");
        TcpMember one = Member(new TcpMember(1));
        TcpMember two = Member(new TcpMember(2));
        two.Start((1, one.Address));
        TcpTransport from = one.Start((2, new UnixDomainSocketEndPoint("nowhere")));
        await Until.True(() => one.Received.Unreachable > 1, "it is tried again");
        from.UpdatePeers(TcpMember.Map((2, two.Address)));
        await Until.True(() => Arrives(from, two), "messages arrive at its new address");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable member in _open)
            await member.DisposeAsync();
    }

    private static bool Arrives(TcpTransport from, TcpMember to)
    {
        from.Send(new Raft.Messages.TimeoutNow { Header = new(default, new NodeId(1), to.Id, new Term(1)) });
        from.Flush();
        return !to.Received.Messages.IsEmpty;
    }

    private static SnapshotOrder Order(long index = 1000) =>
        new(new NodeId(2), new LogPosition(new Term(3), new LogIndex(index)), WithoutState: false);

    private static Task<string?> Ended(PatternSnapshotSink sink) => sink.Ended.WaitAsync(Until.WaitLimit);

    private TcpMember Member(TcpMember member)
    {
        _open.Add(member);
        return member;
    }
}
