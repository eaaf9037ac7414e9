using System.Buffers;
using System.Buffers.Binary;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.SnapshotChunk"/>: the offset in 8 bytes, then the bytes.</summary>
internal static class SnapshotChunkCodec
{
    /// <summary>The maximum size of a chunk. All chunks except the last have this size.</summary>
    public const int ChunkBytesMax = 512 * 1024;

    public const int OffsetFieldBytes = sizeof(long);

    /// <summary>The size of the frame header and the offset, which precede the chunk's bytes.</summary>
    public const int HeaderAndOffsetBytes = PeerFrameCodec.HeaderBytes + OffsetFieldBytes;

    /// <summary>Completes a frame whose bytes are already in place after the prefix.</summary>
    public static void WriteHeaderAndOffset(Span<byte> frame, long offset, WireFormat format)
    {
        BinaryPrimitives.WriteInt64LittleEndian(frame[PeerFrameCodec.HeaderBytes..], offset);
        PeerFrameCodec.WriteHeader(frame, FrameKind.SnapshotChunk, format);
    }

    /// <summary>Returns the chunk's bytes, or null if the body is malformed or is not at the expected offset.</summary>
    public static ReadOnlySequence<byte>? DecodeIfOffsetMatches(in ReadOnlySequence<byte> body, long expectedOffset)
    {
        if (body.Length is <= OffsetFieldBytes or > OffsetFieldBytes + ChunkBytesMax)
            return null;
        Span<byte> offsetField = stackalloc byte[OffsetFieldBytes];
        body.Slice(0, OffsetFieldBytes).CopyTo(offsetField);
        return BinaryPrimitives.ReadInt64LittleEndian(offsetField) == expectedOffset ? body.Slice(OffsetFieldBytes) : null;
    }
}
