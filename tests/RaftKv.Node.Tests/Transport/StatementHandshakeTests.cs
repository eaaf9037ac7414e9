using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Transport;

/// <summary>
/// Source: docs/internals/wire.md, the statement about a member's process and directory in the hello, the welcome and later frames.
/// </summary>
public sealed class StatementHandshakeTests
{
    private const string Identified = "voters=(1 2) incarnations=(1:1 2:2) format=3.1 identity=";

    [Fact]
    public async Task A_transport_without_statements_connects_in_both_directions()
    {
        await using TcpMember one = new(1) { Register = Register(1, identity: 7) };
        await using TcpMember former = new(2);
        one.Start((2, former.Address));
        former.Start((1, one.Address));
        await Until.True(() => one.Log.LinesOf(20).Length == 1 && one.Log.LinesOf(22).Length == 1, "they are connected both ways");
        Assert.Empty(one.Log.LinesOf(23));
        Assert.Empty(former.Log.LinesOf(23));
    }

    [Theory]
    [InlineData((int)ConnectionPurpose.Messages)]
    [InlineData((int)ConnectionPurpose.Snapshot)]
    [InlineData((int)ConnectionPurpose.Membership)]
    public async Task A_hello_without_a_sequence_is_refused_and_still_prevents_a_second_cluster(int purpose)
    {
        ClusterIdentityTracker tracker = Register(1, identity: 7);
        await using TcpMember one = new(1) { Register = tracker };
        await using TcpMember two = new(2);
        one.Start((2, two.Address));
        WireFormat format = WireFormat.ForHandshake("orders");
        OutgoingFrameBuffer hello = new(format);
        hello.AddFrame(FrameKind.Hello, new HandshakeRequest
        {
            ClusterId = "orders",
            From = two.Id,
            To = one.Id,
            Purpose = (ConnectionPurpose)purpose,
            IdentityInfo = Register(2, identity: 7).GetOwnIdentityToSend(one.Id),
        }.Encode().AsSpan(..^sizeof(long)));
        using PeerConnection connection = PeerConnection.FromSocket(await Loopback.ConnectAsync(one.Address), 0);

        connection.Send(hello.WrittenMemory.Span);

        FrameReader.Read(connection, format, HandshakeRequest.BodyBytesMax, out FrameKind kind, out byte[] body);
        Assert.Equal(FrameKind.Refusal, kind);
        HandshakeRefusal refusal = HandshakeRefusal.Receive(connection, format, body);
        Assert.Equal((HandshakeRefusal.UnsupportedRelease.Text, HandshakeRefusalCode.HasCluster), (refusal.TextWithoutPrefix, refusal.Code));
        Assert.Equal(purpose == (int)ConnectionPurpose.Messages, tracker.WhenDialedByMemberWithData.IsCompleted);
    }

    [Fact]
    public async Task Members_disconnect_when_they_later_find_that_they_belong_to_different_clusters()
    {
        ClusterIdentityTracker first = Register(1, identity: 0);
        ClusterIdentityTracker second = Register(2, identity: 0);
        await using TcpMember one = new(1) { Register = first };
        await using TcpMember two = new(2) { Register = second };
        one.Start((2, two.Address));
        two.Start((1, one.Address));
        await Until.True(() => one.Log.LinesOf(22).Length == 1 && two.Log.LinesOf(22).Length == 1, "they are connected both ways");

        first.OnConfigurationCommitted(default, Configuration.Parse(Identified + "7"), incarnation: 1);
        second.OnConfigurationCommitted(default, Configuration.Parse(Identified + "8"), incarnation: 2);

        await Until.True(() => IsRefused(one) && IsRefused(two), "both say why");
    }

    private static bool IsRefused(TcpMember member) => member.Log.LinesOf(23).Concat(member.Log.LinesOf(21))
        .Any(line => line.Contains("members 1 and 2 belong to two different clusters", StringComparison.Ordinal));

    private static ClusterIdentityTracker Register(long id, long identity)
    {
        ClusterIdentityTracker register = new(new NodeId(id), "orders", processInstanceId: id);
        Configuration members = Configuration.Parse(identity == 0 ? "voters=(1 2) incarnations=(1:1 2:2) format=2.1" : Identified + identity);
        register.OnConfigurationChanged(default, members);
        register.OnConfigurationCommitted(default, members, incarnation: id);
        return register;
    }
}
