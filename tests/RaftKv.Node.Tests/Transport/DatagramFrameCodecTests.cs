using RaftKv.Node.Transport;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="DatagramFrameCodec"/>.</summary>
public sealed class DatagramFrameCodecTests
{
    [Fact]
    public void A_datagram_round_trips()
    {
        (GroupId group, byte[] datagram) = DatagramFrameCodec.Decode(Body(new GroupId(7), [1, 2, 3]))!.Value;

        Assert.Equal(new GroupId(7), group);
        Assert.Equal([1, 2, 3], datagram);
        Assert.Empty(DatagramFrameCodec.Decode(Body(new GroupId(7), []))!.Value.Datagram);
    }

    [Fact]
    public void A_malformed_datagram_is_rejected()
    {
        Assert.Null(DatagramFrameCodec.Decode([]));
        Assert.Null(DatagramFrameCodec.Decode([1, 2, 3, 4, 5, 6, 7]));
        Assert.Null(DatagramFrameCodec.Decode([0, 0, 0, 0, 0, 0, 0, 0x80]));
        Assert.Null(DatagramFrameCodec.Decode(new byte[8 + IRaftNode.DatagramBytesMax + 1]));
    }

    private static byte[] Body(GroupId group, byte[] datagram) =>
        FrameBody.Of(FrameKind.Datagram, frames => DatagramFrameCodec.AddFrame(frames, group, datagram));
}
