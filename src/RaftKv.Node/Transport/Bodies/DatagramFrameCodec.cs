using System.Buffers.Binary;
using RaftKv.Raft;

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
        Span<byte> body = frames.GetSpan(HeaderBytes + datagram.Length);
        BinaryPrimitives.WriteInt64LittleEndian(body, group.Value);
        datagram.CopyTo(body[HeaderBytes..]);
        frames.Advance(HeaderBytes + datagram.Length);
        frames.EndFrame(FrameKind.Datagram);
    }

    /// <summary>Decodes a body and copies the datagram. Returns null if the body is malformed.</summary>
    public static (GroupId Group, byte[] Datagram)? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length is < HeaderBytes or > HeaderBytes + DatagramBytesMax)
            return null;
        long group = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        return group < 0 ? null : (new GroupId(group), bytes[HeaderBytes..].ToArray());
    }
}
