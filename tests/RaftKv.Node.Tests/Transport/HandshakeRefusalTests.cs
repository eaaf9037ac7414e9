using System.Buffers;
using System.Net.Sockets;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: docs/internals/wire.md, Refusals.</summary>
public sealed class HandshakeRefusalTests
{
    private static readonly WireFormat Format = WireFormat.ForHandshake("orders");

    [Theory]
    [InlineData("it does not speak TLS", null, 0)]
    [InlineData("any other words", 5, 5)]
    [InlineData("it has another shared secret", 0, 0)]
    public async Task The_code_of_a_refusal_does_not_depend_on_its_text(string text, int? sent, int understood)
    {
        using Socket listener = Loopback.Bind();
        listener.Listen();
        TcpTransportOptions options = new()
        {
            Self = new NodeId(2),
            ClusterId = "orders",
            Peers = TcpMember.Map(),
            Listener = null!,
            Seed = 1,
            HandshakeTimeout = Until.WaitLimit,
        };
        Task<(PeerConnection?, HandshakeRefusal? Refusal)> dialing = Task.Run(() =>
            new PeerConnector(options, () => "").TryConnect(new NodeId(1), Loopback.AddressOf(listener), ConnectionPurpose.Messages, default));

        using (PeerConnection accepted = PeerConnection.FromSocket(await listener.AcceptAsync(), 0))
        {
            HandshakeRefusal.Send(accepted, Format, text, (HandshakeRefusalCode?)sent);
            accepted.LingerBeforeClose();
        }

        HandshakeRefusal refusal = (await dialing).Refusal!;
        Assert.Equal((HandshakeRefusal.PeerRefusalTextPrefix + text, (HandshakeRefusalCode)understood, true),
            (refusal.Text, refusal.Code, refusal.WasSentByPeer));
    }

    [Fact]
    public async Task A_connection_with_unread_bytes_ends_after_the_refusal_without_a_reset()
    {
        await using TcpMember member = new(1) { SharedSecret = "correct horse battery staple" };
        member.Start();
        using Socket plain = await Loopback.ConnectAsync(member.Address);
        await plain.SendAsync(new byte[100]);

        using MemoryStream received = new();
        await using NetworkStream stream = new(plain);
        await stream.CopyToAsync(received);

        ReadOnlySequence<byte> frames = new(received.ToArray());
        Assert.Equal(FrameReadStatus.Done, PeerFrameCodec.TryRead(ref frames, Format, HandshakeRequest.BodyBytesMax, out FrameKind first, out _));
        Assert.Equal(
            FrameReadStatus.Done,
            PeerFrameCodec.TryRead(ref frames, Format, HandshakeRequest.BodyBytesMax, out FrameKind second, out ReadOnlySequence<byte> code));
        Assert.Equal((FrameKind.Refusal, FrameKind.RefusalCode, "01"), (first, second, Convert.ToHexString(code.ToArray())));
    }
}
