using System.Buffers.Binary;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.SnapshotEnd"/>.</summary>
/// <param name="Length">The size of the whole snapshot in bytes.</param>
/// <param name="Checksum">The CRC-32C of the whole snapshot.</param>
/// <remarks><code>length: 8, checksum: 4</code></remarks>
internal readonly record struct SnapshotTransferTrailer(long Length, uint Checksum)
{
    private const int BodyBytes = 12;

    public byte[] Encode()
    {
        byte[] body = new byte[BodyBytes];
        BinaryPrimitives.WriteInt64LittleEndian(body, Length);
        BinaryPrimitives.WriteUInt32LittleEndian(body.AsSpan(8), Checksum);
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static SnapshotTransferTrailer? Decode(ReadOnlySpan<byte> body) => body.Length != BodyBytes
        ? null
        : new SnapshotTransferTrailer(BinaryPrimitives.ReadInt64LittleEndian(body), BinaryPrimitives.ReadUInt32LittleEndian(body[8..]));
}
