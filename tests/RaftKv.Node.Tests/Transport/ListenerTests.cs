using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="Workers.AdditionalListenSocketFactory"/>: the addresses that a node listens on.</summary>
public sealed class ListenerTests
{
    [Theory]
    [InlineData("0.0.0.0")]
    [InlineData("::")]
    public async Task A_wildcard_address_listens_on_both_address_families(string any)
    {
        Assert.SkipUnless(Socket.OSSupportsIPv6, "This machine has no IPv6.");
        using TemporaryFolder directory = new();
        await using RaftNode node = await StartAsync(
            new RaftNodeOptions { DataDirectory = directory.Path, Listen = new(IPAddress.Parse(any), 0), AllowsUnauthenticatedMembers = true });
        Assert.Equal(IPAddress.Parse(any), node.ListenEndPoint!.Address);
        foreach (IPAddress own in (IPAddress[])[IPAddress.Loopback, IPAddress.IPv6Loopback])
            await RespondsAsync(new IPEndPoint(own, node.ListenEndPoint.Port));
    }

    [Fact]
    public async Task Additional_addresses_are_served_and_released_and_one_in_use_is_reported()
    {
        using TemporaryFolder directory = new();
        using ReservedPort reserved = new();
        IPEndPoint second = new(Requires.SecondLoopbackAddress(), reserved.Address.Port);
        RaftNodeOptions Options(params IPEndPoint[] more) =>
            new() { DataDirectory = directory.Path, Listen = new(IPAddress.Loopback, 0), AlsoListen = more };
        using Socket taken = Loopback.Bind();
        taken.Listen();

        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => StartAsync(Options(second, Loopback.AddressOf(taken))));
        Assert.Equal($"The node cannot listen on {taken.LocalEndPoint}: it is in use.", refused.Message);
        for (int round = 0; round < 2; round++)
        {
            await using RaftNode node = await StartAsync(Options(second));
            await RespondsAsync(second);
        }
    }

    [Long]
    [Fact]
    public async Task A_connection_that_was_reset_before_it_was_accepted_does_not_stop_the_member()
    {
        using TemporaryFolder directory = new();
        using Socket listener = Loopback.Bind();
        listener.Listen();
        using (Socket reset = await Loopback.ConnectAsync(Loopback.AddressOf(listener)))
            reset.Close(timeout: 0);

        await using RaftNode node = await StartAsync(new RaftNodeOptions { DataDirectory = directory.Path, ListenSocket = listener });

        await RespondsAsync(Loopback.AddressOf(listener));
        Assert.Null(node.Status.StopReason);
    }

    private static async Task<RaftNode> StartAsync(RaftNodeOptions options) => await RaftNode.StartAsync(options, _ => new ListMachine());

    private static async Task RespondsAsync(EndPoint address) =>
        Assert.NotEqual(new NodeId(2), await MemberLookup.FindAsync("raftkv", address, new IPEndPoint(IPAddress.Loopback, 1)));
}
