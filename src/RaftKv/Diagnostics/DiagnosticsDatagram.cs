using System.Buffers.Binary;
using System.Text.Json;

namespace RaftKv.Diagnostics;

/// <summary>A datagram that requests or returns a member's facts. The format is in docs/internals/wire.md.</summary>
/// <param name="RequestId">A random request ID, which the response echoes.</param>
/// <param name="HashRevision">In a request, the revision up to which to hash the history, or 0 for no hash.</param>
/// <param name="Facts">Null in a request.</param>
internal sealed record DiagnosticsDatagram(long RequestId, long HashRevision, MemberFacts? Facts)
{
    // The first byte. Lease datagrams begin with 1, and releases that know only those drop all other datagrams.
    private const byte DatagramKind = 2;
    private const int HeaderBytes = 17;

    // Begins the body of a question about leases. It is no JSON, so release 0.10 drops the datagram.
    private const byte LeaseIdsMarker = 0;

    /// <summary>In a request, the leases to describe instead of all facts.</summary>
    public long[]? LeaseIds { get; init; }

    public static bool IsDiagnosticsDatagram(ReadOnlySpan<byte> datagram) => datagram is [DatagramKind, ..];

    public byte[] Encode()
    {
        byte[] body = Facts is not null ? JsonSerializer.SerializeToUtf8Bytes(Facts, DiagnosticsJsonContext.Default.MemberFacts)
            : LeaseIds is not null ? EncodeLeaseIds(LeaseIds)
            : [];
        byte[] bytes = new byte[HeaderBytes + body.Length];
        bytes[0] = DatagramKind;
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(1), RequestId);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(9), HashRevision);
        body.CopyTo(bytes, HeaderBytes);
        return bytes;
    }

    /// <summary>Returns null if the bytes are not a valid message.</summary>
    public static DiagnosticsDatagram? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderBytes || !IsDiagnosticsDatagram(bytes))
            return null;
        DiagnosticsDatagram request = new(
            BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]), BinaryPrimitives.ReadInt64LittleEndian(bytes[9..]), null);
        if (bytes.Length == HeaderBytes)
            return request;
        if (bytes[HeaderBytes] == LeaseIdsMarker)
            return request with { LeaseIds = DecodeLeaseIds(bytes[(HeaderBytes + 1)..]) };
        try
        {
            MemberFacts? facts = JsonSerializer.Deserialize(bytes[HeaderBytes..], DiagnosticsJsonContext.Default.MemberFacts);
            return facts is null ? null : request with { Facts = facts };
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static byte[] EncodeLeaseIds(long[] leaseIds)
    {
        byte[] body = new byte[1 + (leaseIds.Length * sizeof(long))];
        body[0] = LeaseIdsMarker;
        for (int i = 0; i < leaseIds.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(1 + (i * sizeof(long))), leaseIds[i]);
        return body;
    }

    private static long[] DecodeLeaseIds(ReadOnlySpan<byte> bytes)
    {
        long[] leaseIds = new long[bytes.Length / sizeof(long)];
        for (int i = 0; i < leaseIds.Length; i++)
            leaseIds[i] = BinaryPrimitives.ReadInt64LittleEndian(bytes[(i * sizeof(long))..]);
        return leaseIds;
    }
}
