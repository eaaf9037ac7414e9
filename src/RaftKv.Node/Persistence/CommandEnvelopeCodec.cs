using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Persistence;

/// <summary>
/// The header of a command in its log entry: the proposing node, its session and the request ID. A node that applies one of its own entries uses the
/// header to return the result to the caller.
/// </summary>
/// <remarks>
/// <code>version: 1 byte (1), origin: 8 bytes, session: 8 bytes, request id: 8 bytes, the command. Little-endian.</code>
/// The library's own entries have another version, and are written only once format <see cref="LibraryFormatVersions.FirstWithStateDigests"/> is
/// active:
/// <code>version: 1 byte (2), the start of the slice that every member hashes as of this entry.</code>
/// </remarks>
internal static class CommandEnvelopeCodec
{
    public const int HeaderBytes = 25;

    private const byte CommandVersionByte = 1;
    private const byte DigestRequestVersionByte = 2;

    /// <summary>Copies a command into a buffer after space for the header, and returns the used part of the buffer.</summary>
    public static Memory<byte> CopyPayloadAfterHeader(ReadOnlySpan<byte> payload, byte[] buffer)
    {
        payload.CopyTo(buffer.AsSpan(HeaderBytes));
        return buffer.AsMemory(0, HeaderBytes + payload.Length);
    }

    public static void WriteHeader(Span<byte> envelope, NodeId origin, long sessionId, long requestId)
    {
        envelope[0] = CommandVersionByte;
        BinaryPrimitives.WriteInt64LittleEndian(envelope[1..], origin.Value);
        BinaryPrimitives.WriteInt64LittleEndian(envelope[9..], sessionId);
        BinaryPrimitives.WriteInt64LittleEndian(envelope[17..], requestId);
    }

    /// <summary>Reads a header. Returns false if the bytes are not an envelope of a known version.</summary>
    public static bool TryReadHeader(ReadOnlySpan<byte> envelope, out NodeId origin, out long sessionId, out long requestId)
    {
        (origin, sessionId, requestId) = (NodeId.None, 0, 0);
        if (envelope.Length < HeaderBytes || envelope[0] != CommandVersionByte)
            return false;
        origin = new NodeId(BinaryPrimitives.ReadInt64LittleEndian(envelope[1..]));
        sessionId = BinaryPrimitives.ReadInt64LittleEndian(envelope[9..]);
        requestId = BinaryPrimitives.ReadInt64LittleEndian(envelope[17..]);
        return true;
    }

    /// <summary>Creates the payload of an attestation entry, which specifies a slice of the state.</summary>
    public static byte[] EncodeDigestRequest(ReadOnlySpan<byte> sliceStart) => [DigestRequestVersionByte, .. sliceStart];

    /// <summary>Reads the payload of an attestation entry. Returns false for any other payload.</summary>
    public static bool TryReadDigestRequest(ReadOnlyMemory<byte> payload, out ReadOnlyMemory<byte> sliceStart)
    {
        bool isDigestRequest = payload.Length is >= 1 and <= SliceDigest.NextBytesMax + 1 && payload.Span[0] == DigestRequestVersionByte;
        sliceStart = isDigestRequest ? payload[1..] : default;
        return isDigestRequest;
    }
}
