using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.Datagram"/>: the group (8 bytes), followed by the payload from the layer above the node.</summary>
internal static class DatagramFrameCodec
{
    /// <summary>The maximum size of a datagram.</summary>
    public const int DatagramBytesMax = 64 * 1024;

    private const int HeaderBytes = 8;

    public static void AddFrame(OutgoingFrameBuffer frames, GroupId group, ReadOnlySpan<byte> datagram)
    {
        frames.BeginFrame();
        RaftWireWriter writer = new(frames.GetSpan(HeaderBytes + datagram.Length));
        writer.WriteInt64(group.Value);
        writer.WriteBytes(datagram);
        frames.Advance(writer.BytesWritten);
        frames.EndFrame(FrameKind.Datagram);
    }

    /// <summary>Decodes a body and copies the datagram. Returns null if the body is malformed.</summary>
    public static (GroupId Group, byte[] Datagram)? Decode(ReadOnlySpan<byte> bytes)
    {
        RaftWireReader reader = new(bytes);
        long group = reader.ReadInt64();
        return reader.HasFailed || group < 0 || reader.RemainingLength > DatagramBytesMax ? null : (new GroupId(group), reader.ReadToEnd().ToArray());
    }
}
