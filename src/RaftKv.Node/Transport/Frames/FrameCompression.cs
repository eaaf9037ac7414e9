using System.Buffers.Binary;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Transport;

/// <summary>
/// A compressed body is the original length (4 bytes) followed by one LZ4 block. The frame's kind has <see cref="CompressedFlag"/> set.
/// </summary>
internal static class FrameCompression
{
    /// <summary>Marks a frame whose body is compressed.</summary>
    public const FrameKind CompressedFlag = (FrameKind)0x80;

    private const int LengthPrefixBytes = sizeof(uint);

    // LZ4's maximum expansion: one byte of a match length encodes 255 bytes.
    private const int ExpansionRatioMax = 255;

    /// <summary>Compresses a body. Returns 0 if that saves less than an eighth.</summary>
    /// <param name="body">The body.</param>
    /// <param name="destination">At least as long as the body.</param>
    /// <returns>The length of the compressed body.</returns>
    public static int Compress(ReadOnlySpan<byte> body, Span<byte> destination)
    {
        int maxLength = body.Length - body.Length / 8 - LengthPrefixBytes;
        if (maxLength <= 0)
            return 0;
        int compressedLength = Lz4BlockCodec.Instance.Compress(body, destination.Slice(LengthPrefixBytes, maxLength));
        if (compressedLength == 0)
            return 0;
        BinaryPrimitives.WriteUInt32LittleEndian(destination, (uint)body.Length);
        return LengthPrefixBytes + compressedLength;
    }

    /// <summary>Decompresses a body. Returns false if it is malformed or too long.</summary>
    /// <param name="compressed">The compressed body.</param>
    /// <param name="bodyBytesMax">The longest body accepted.</param>
    /// <param name="buffer">Receives the body. Replaced by a larger array if necessary.</param>
    /// <param name="length">The body's length within the buffer.</param>
    public static bool TryDecompress(ReadOnlySpan<byte> compressed, int bodyBytesMax, ref byte[] buffer, out int length)
    {
        length = 0;
        if (compressed.Length < LengthPrefixBytes)
            return false;
        uint declaredLength = BinaryPrimitives.ReadUInt32LittleEndian(compressed);
        // A peer must not be able to make this side allocate more than its data can expand to.
        if (declaredLength > bodyBytesMax || declaredLength > (long)ExpansionRatioMax * compressed.Length)
            return false;
        length = (int)declaredLength;
        if (buffer.Length < length)
            buffer = new byte[length];
        return Lz4BlockCodec.Instance.TryDecompress(compressed[LengthPrefixBytes..], buffer.AsSpan(0, length));
    }
}
