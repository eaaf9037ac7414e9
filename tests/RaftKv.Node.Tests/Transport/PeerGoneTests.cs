using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Transport;

/// <summary>
/// What counts as evidence that a peer's process is gone. Source: <see cref="InboundConnectionTracker"/>, <see cref="PeerSender"/>.
/// </summary>
public sealed class PeerGoneTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_peer_that_disconnects_and_refuses_connections_is_reported_gone_unless_it_uses_lease_reads(bool leaseReads)
    {
        using ReservedPort port = new();
        await using TcpMember one = new(1);
        await using TcpMember two = new(2, port) { LeaseReads = leaseReads };
        await ConnectAsync(one, two, two.Address);

        await two.DisposeAsync();
        await UntilRetriedAsync(one);

        await Until.True(() => leaseReads || !one.Received.Gone.IsEmpty, "the peer is reported");
        Assert.Equal(leaseReads ? [] : [two.Id], one.Received.Gone.Distinct());
    }

    [Long]
    [Fact]
    public async Task A_peer_is_not_gone_while_its_own_connection_is_open()
    {
        using ReservedPort closed = new();
        await using TcpMember one = new(1);
        await using TcpMember two = new(2);

        await ConnectAsync(one, two, closed.Address);
        await UntilRetriedAsync(one);

        Assert.Empty(one.Received.Gone);
    }

    [Fact]
    public async Task A_peer_behind_a_proxy_that_accepts_and_closes_is_not_reported_as_gone()
    {
        using ReservedPort port = new();
        await using TcpMember one = new(1);
        await using TcpMember two = new(2, port);
        await using FaultProxy proxy = new(two.Address, seed: 1);
        await ConnectAsync(one, two, proxy.EndPoint);

        await two.DisposeAsync();
        await UntilRetriedAsync(one);

        Assert.Empty(one.Received.Gone);
    }

    [Theory]
    [InlineData(true, true, false)]
    [InlineData(true, false, true)]
    [InlineData(false, false, false)]
    public async Task A_member_with_lease_reads_detects_a_peer_without_them(bool own, bool others, bool differs)
    {
        await using TcpMember one = new(1) { LeaseReads = own };
        await using TcpMember two = new(2) { LeaseReads = others };

        await ConnectAsync(one, two, two.Address);

        Assert.Equal(differs, one.Transport.HasPeerWithoutLeaseReads);
    }

    private static async Task ConnectAsync(TcpMember one, TcpMember two, EndPoint twoAt)
    {
        one.Start((2, twoAt));
        two.Start((1, one.Address));
        await Until.True(
            () =>
            {
                two.Transport.Announce(default, new LogIndex(1));
                two.Transport.Flush();
                return one.Received.Applied > 0;
            },
            "the peer has connected");
    }

    private static Task UntilRetriedAsync(TcpMember member)
    {
        int before = member.Received.Unreachable;
        return Until.True(() => member.Received.Unreachable >= before + 5, "the member has tried to connect several times");
    }
}
