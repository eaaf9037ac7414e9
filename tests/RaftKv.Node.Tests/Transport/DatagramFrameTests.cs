using RaftKv.Node.Transport;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="DatagramFrame"/>.</summary>
public sealed class DatagramFrameTests
{
    [Fact]
    public void A_datagram_round_trips()
    {
        (GroupId group, byte[] datagram) = DatagramFrame.Decode(Body(new GroupId(7), [1, 2, 3]))!.Value;

        Assert.Equal(new GroupId(7), group);
        Assert.Equal([1, 2, 3], datagram);
        Assert.Empty(DatagramFrame.Decode(Body(new GroupId(7), []))!.Value.Datagram);
    }

    [Fact]
    public void A_malformed_datagram_is_rejected()
    {
        Assert.Null(DatagramFrame.Decode([]));
        Assert.Null(DatagramFrame.Decode([1, 2, 3, 4, 5, 6, 7]));
        Assert.Null(DatagramFrame.Decode([0, 0, 0, 0, 0, 0, 0, 0x80]));
        Assert.Null(DatagramFrame.Decode(new byte[8 + IRaftNode.DatagramBytesMax + 1]));
    }

    private static byte[] Body(GroupId group, byte[] datagram) =>
        FrameBody.Of(FrameKind.Datagram, frames => DatagramFrame.Add(frames, group, datagram));
}
