using System.Buffers.Binary;
using System.Text;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>A member's report about itself to the leader, which responds with a <see cref="LeaderHealthReport"/>.</summary>
/// <param name="SessionId">The member's session.</param>
/// <param name="IsStopping">Whether the member is shutting down, so that it must be replaced as a voter.</param>
/// <param name="Zone">The member's zone, or null.</param>
/// <remarks>The encoding is in docs/internals/wire.md. Trailing bytes are ignored.</remarks>
internal sealed record MemberStatusReport(long SessionId, bool IsStopping, string? Zone)
{
    private const byte MessageKindByte = 1;
    private const int FixedFieldsBytes = 11;
    private const int StoppingFlag = 1;
    private const int DrainingFlag = 2;
    private const int HasUptimeFlag = 4;

    /// <summary>Whether the member is shutting down but still serves its application's requests, so that it must remain a member.</summary>
    /// <remarks>A draining member also sets <see cref="IsStopping"/> while it is a voter.</remarks>
    public bool IsDraining { get; init; }

    /// <inheritdoc cref="NodeDriverOptions.PodOrdinal"/>
    public int? PodOrdinal { get; init; }

    /// <summary>For how many election timeouts this process has been in contact with a leader, apart from elections.</summary>
    /// <remarks>It has two bytes, because any four bytes after the zone are the ordinal.</remarks>
    public ushort UptimeInElectionTimeouts { get; init; }

    public bool IsShuttingDown => IsStopping || IsDraining;

    public byte[] Encode()
    {
        int zoneBytes = Math.Min(Zone?.Length ?? 0, byte.MaxValue);
        byte[] bytes = new byte[FixedFieldsBytes + zoneBytes + (PodOrdinal is null ? 0 : sizeof(int))
            + (UptimeInElectionTimeouts == 0 ? 0 : sizeof(ushort))];
        (bytes[0], bytes[1], bytes[10]) =
            (MessageKindByte, (byte)((IsStopping ? StoppingFlag : 0) | (IsDraining ? DrainingFlag : 0)), (byte)zoneBytes);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(2), SessionId);
        Encoding.ASCII.GetBytes(Zone.AsSpan(0, zoneBytes), bytes.AsSpan(FixedFieldsBytes));
        if (PodOrdinal is { } ordinal)
            BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(FixedFieldsBytes + zoneBytes), ordinal);
        if (UptimeInElectionTimeouts > 0)
        {
            bytes[1] |= HasUptimeFlag;
            BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(^sizeof(ushort)), UptimeInElectionTimeouts);
        }
        return bytes;
    }

    /// <summary>Returns null if the bytes are not a member report.</summary>
    public static MemberStatusReport? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < FixedFieldsBytes || bytes[0] != MessageKindByte || bytes.Length < FixedFieldsBytes + bytes[10])
            return null;
        string? zone = bytes[10] == 0 ? null : Encoding.ASCII.GetString(bytes.Slice(FixedFieldsBytes, bytes[10]));
        ReadOnlySpan<byte> optionalFields = bytes[(FixedFieldsBytes + bytes[10])..];
        bool hasOrdinal = BinaryPrimitives.TryReadInt32LittleEndian(optionalFields, out int ordinal);
        optionalFields = optionalFields[(hasOrdinal ? sizeof(int) : 0)..];
        return new MemberStatusReport(BinaryPrimitives.ReadInt64LittleEndian(bytes[2..]), IsStopping: (bytes[1] & StoppingFlag) != 0, zone)
        {
            IsDraining = (bytes[1] & DrainingFlag) != 0,
            PodOrdinal = hasOrdinal ? ordinal : null,
            UptimeInElectionTimeouts = (bytes[1] & HasUptimeFlag) != 0
                && BinaryPrimitives.TryReadUInt16LittleEndian(optionalFields, out ushort uptime)
                ? uptime
                : default,
        };
    }
}
