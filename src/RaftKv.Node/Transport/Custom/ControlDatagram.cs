using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Carries over a custom transport what TCP carries in its handshake and on its membership connections.</summary>
/// <param name="Kind">What the body holds.</param>
/// <param name="Id">In a hello or welcome, the sender's <see cref="StampClock">stamp</see>. Otherwise the ID of the membership request.</param>
/// <param name="ReceiverStamp">In a welcome or membership request, a stamp that the receiver issued. Otherwise 0.</param>
/// <param name="Body">The rest.</param>
/// <remarks><code>kind: 1 byte, ID and receiver's stamp: 8 bytes each, the body to the end. Little-endian.</code></remarks>
internal readonly record struct ControlDatagram(ControlDatagramKind Kind, long Id, long ReceiverStamp, ReadOnlyMemory<byte> Body)
{
    /// <summary>The report channel of the highest group ID.</summary>
    public static readonly GroupId Channel = new(long.MaxValue);

    private const int HeaderBytes = 1 + 2 * sizeof(long);

    /// <summary>Returns null for any other datagram.</summary>
    public static ControlDatagram? Decode(GroupId channel, ReadOnlyMemory<byte> datagram) =>
        channel != Channel || datagram.Length < HeaderBytes || datagram.Span[0] < (byte)ControlDatagramKind.Hello ? null : new ControlDatagram(
            (ControlDatagramKind)datagram.Span[0],
            BinaryPrimitives.ReadInt64LittleEndian(datagram.Span[1..]),
            BinaryPrimitives.ReadInt64LittleEndian(datagram.Span[9..]),
            datagram[HeaderBytes..]);

    public byte[] Encode()
    {
        byte[] datagram = new byte[HeaderBytes + Body.Length];
        datagram[0] = (byte)Kind;
        BinaryPrimitives.WriteInt64LittleEndian(datagram.AsSpan(1), Id);
        BinaryPrimitives.WriteInt64LittleEndian(datagram.AsSpan(9), ReceiverStamp);
        Body.Span.CopyTo(datagram.AsSpan(HeaderBytes));
        return datagram;
    }
}
