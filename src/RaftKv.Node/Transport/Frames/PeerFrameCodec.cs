using System.Buffers;
using System.Buffers.Binary;

namespace RaftKv.Node.Transport;

/// <summary>
/// The frame on a connection between members: 16 bytes of header, then the body. Numbers are little-endian.
/// </summary>
/// <remarks>
/// <code>
/// offset  bytes  what
///      0      2  magic, 0x4B52 ("RK")
///      2      1  version: 0 in the handshake, then the one agreed on
///      3      1  kind (FrameKind)
///      4      4  cluster tag: CRC-32C of the cluster's name
///      8      4  length of the body in bytes
///     12      4  CRC-32C of bytes 0 to 11 and of the body
/// </code>
/// The length is checked against the limit before the body is read, so a peer that announces two gigabytes costs nothing.
/// </remarks>
internal static class PeerFrameCodec
{
    public const int HeaderBytes = 16;
    public const ushort Magic = 0x4B52;

    private const int ChecksumOffset = 12;

    /// <summary>Fills in the header of a frame whose body is already in place.</summary>
    public static void WriteHeader(Span<byte> frame, FrameKind kind, WireFormat format)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(frame, Magic);
        frame[2] = format.Version;
        frame[3] = (byte)kind;
        BinaryPrimitives.WriteUInt32LittleEndian(frame[4..], format.ClusterTag);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[8..], (uint)(frame.Length - HeaderBytes));
        uint checksum = Crc32C.Compute(Crc32C.Compute(frame[..ChecksumOffset]), frame[HeaderBytes..]);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[ChecksumOffset..], checksum);
    }

    /// <summary>Reads one frame from the start of the received bytes.</summary>
    /// <param name="received">The received bytes. On <see cref="FrameReadStatus.Done"/>, advanced past the frame.</param>
    /// <param name="format">The expected frame format.</param>
    /// <param name="bodyBytesMax">The longest body accepted.</param>
    /// <param name="kind">The frame's kind.</param>
    /// <param name="body">The body, valid as long as <paramref name="received"/> is.</param>
    public static FrameReadStatus TryRead(
        ref ReadOnlySequence<byte> received, WireFormat format, int bodyBytesMax, out FrameKind kind, out ReadOnlySequence<byte> body)
    {
        kind = default;
        body = default;
        Span<byte> header = stackalloc byte[HeaderBytes];
        int availableBytes = (int)Math.Min(received.Length, HeaderBytes);
        received.Slice(0, availableBytes).CopyTo(header);
        FrameReadStatus status = CheckHeader(header[..availableBytes], format, bodyBytesMax);
        if (status != FrameReadStatus.Done)
            return status;
        uint bodyLength = BinaryPrimitives.ReadUInt32LittleEndian(header[8..]);
        if (received.Length < HeaderBytes + bodyLength)
            return FrameReadStatus.NeedMore;
        body = received.Slice(HeaderBytes, bodyLength);
        uint checksum = Crc32C.Compute(header[..ChecksumOffset]);
        foreach (ReadOnlyMemory<byte> part in body)
            checksum = Crc32C.Compute(checksum, part.Span);
        if (checksum != BinaryPrimitives.ReadUInt32LittleEndian(header[ChecksumOffset..]))
            return FrameReadStatus.BadChecksum;
        kind = (FrameKind)header[3];
        received = received.Slice(HeaderBytes + bodyLength);
        return FrameReadStatus.Done;
    }

    /// <summary>Whether the bytes contain anything that looks like a frame header.</summary>
    public static bool ContainsHeader(ReadOnlySpan<byte> bytes, WireFormat format)
    {
        ReadOnlySpan<byte> prefix = [Magic & 0xFF, Magic >> 8, format.Version];
        for (int prefixOffset; (prefixOffset = bytes.IndexOf(prefix)) >= 0
            && bytes.Length - prefixOffset >= HeaderBytes; bytes = bytes[(prefixOffset + 1)..])
        {
            if (CheckHeader(bytes.Slice(prefixOffset, HeaderBytes), format, int.MaxValue) == FrameReadStatus.Done)
                return true;
        }
        return false;
    }

    // Checks even a partial header, so that garbage is rejected at its first bytes instead of by a timeout.
    private static FrameReadStatus CheckHeader(ReadOnlySpan<byte> header, WireFormat format, int bodyBytesMax)
    {
        if (header.Length >= 1 && header[0] != (Magic & 0xFF))
            return FrameReadStatus.NotAFrame;
        if (header.Length >= 2 && header[1] != Magic >> 8)
            return FrameReadStatus.NotAFrame;
        if (header.Length >= 3 && header[2] != format.Version)
            return FrameReadStatus.UnknownVersion;
        if (header.Length < HeaderBytes)
            return FrameReadStatus.NeedMore;
        if (BinaryPrimitives.ReadUInt32LittleEndian(header[4..]) != format.ClusterTag)
            return FrameReadStatus.WrongCluster;
        return BinaryPrimitives.ReadUInt32LittleEndian(header[8..]) > bodyBytesMax ? FrameReadStatus.TooLarge : FrameReadStatus.Done;
    }

    /// <summary>The cluster tag of a frame whose header has arrived.</summary>
    public static uint ReadClusterTag(in ReadOnlySequence<byte> received) =>
        BinaryPrimitives.ReadUInt32LittleEndian(received.Slice(4, sizeof(uint)).ToArray());
}
