using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="ConnectionDemandTracker"/>: a peer to which nothing is sent costs neither a connection nor a thread.</summary>
public sealed class ConnectionDemandTrackerTests
{
    private const int LostEvent = 21;

    [Fact]
    public async Task An_on_demand_connection_opens_for_a_message_and_closes_without_a_warning()
    {
        ManualTime time = new();
        await using TcpMember one = new(1) { Time = time, IdleTimeout = TimeSpan.FromSeconds(5) };
        await using TcpMember two = new(2);
        await using TcpMember three = new(3);
        two.Start((1, one.Address));
        three.Start((1, one.Address));
        TcpTransport from = one.Start();
        ((IHostTransport)from).SetAlwaysConnectedPeers([three.Id]);
        from.UpdatePeers(TcpMember.Map((2, two.Address), (3, three.Address)));
        for (int round = 1; round <= 2; round++)
        {
            from.Announce(default, new LogIndex(round));
            from.Flush();
            await Until.True(() => three.Received.Applied == round, "the standing connection carries the progress");
            Assert.Equal([three.Id], from.PeerFormats.Keys);

            from.Send(new TimeoutNow { Header = new(default, one.Id, two.Id, new Term(1)) });
            from.Flush();
            await Until.True(() => two.Received.Messages.Count == round && two.Received.Applied == round, "the first message is not lost");
            await Until.True(
                () =>
                {
                    time.Advance(TimeSpan.FromSeconds(0.1));
                    return !from.PeerFormats.ContainsKey(two.Id);
                },
                "the connection is closed");
        }
        Assert.Empty(one.Log.LinesOf(LostEvent));
        Assert.Equal(0, one.Received.Unreachable);
    }
}
