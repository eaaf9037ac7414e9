using System.Buffers;
using System.Buffers.Binary;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.SnapshotChunk"/>: the offset in 8 bytes, then the bytes.</summary>
internal static class SnapshotChunkCodec
{
    /// <summary>The maximum size of a chunk. All chunks except the last have this size.</summary>
    public const int BytesMax = 512 * 1024;

    public const int OffsetBytes = sizeof(long);

    /// <summary>The size of the frame header and the offset, which precede the chunk's bytes.</summary>
    public const int PrefixBytes = Frame.HeaderBytes + OffsetBytes;

    /// <summary>Completes a frame whose bytes are already in place after the prefix.</summary>
    public static void WritePrefix(Span<byte> frame, long offset, WireFormat format)
    {
        BinaryPrimitives.WriteInt64LittleEndian(frame[Frame.HeaderBytes..], offset);
        Frame.WriteHeader(frame, FrameKind.SnapshotChunk, format);
    }

    /// <summary>Returns the chunk's bytes, or null if the body is malformed or is not at the expected offset.</summary>
    public static ReadOnlySequence<byte>? DecodeAtOffset(in ReadOnlySequence<byte> body, long offset)
    {
        if (body.Length is <= OffsetBytes or > OffsetBytes + BytesMax)
            return null;
        Span<byte> offsetField = stackalloc byte[OffsetBytes];
        body.Slice(0, OffsetBytes).CopyTo(offsetField);
        return BinaryPrimitives.ReadInt64LittleEndian(offsetField) == offset ? body.Slice(OffsetBytes) : null;
    }
}
