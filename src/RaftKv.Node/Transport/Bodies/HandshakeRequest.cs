using System.Buffers;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// The hello, which is the first frame on a connection: the sender, the intended receiver, the cluster and the supported versions. It carries the
/// cluster's full name, because the tag in a frame's header is only a checksum of the name.
/// </summary>
/// <remarks>
/// <code>
/// offset  bytes  what
///      0      8  from
///      8      8  to
///     16      1  oldest supported version
///     17      1  newest supported version
///     18      1  features offered
///     19      1  purpose (ConnectionPurpose)
///     20      1  length of the cluster's name
///     21      n  the cluster's name in ASCII
///   21+n      1  length of the address
///   22+n      m  the sender's address in ASCII
/// 22+n+m      8  the log formats that the sender's build supports (LogFormatRangeCodec)
/// 30+n+m      k  the sender's process and the clusters of its directory (MemberIdentityInfo)
/// </code>
/// The fields after the name may be missing. Trailing bytes are ignored, so that later builds can append fields.
/// </remarks>
internal sealed class HandshakeRequest
{
    public const int BodyBytesMax = 1024;

    private const int FixedFieldsBytes = 21;

    public required string ClusterId { get; init; }

    public required NodeId From { get; init; }

    /// <summary>The intended receiver. Only a probe, an operator or a membership request may leave it unspecified.</summary>
    public required NodeId To { get; init; }

    public required ConnectionPurpose Purpose { get; init; }

    public byte WireVersionMin { get; init; } = WireFormat.VersionMin;

    public byte WireVersionMax { get; init; } = WireFormat.VersionMax;

    public byte FeatureFlags { get; init; }

    /// <summary>The sender's address, so that a node that does not know the sender can connect back. Empty if the sender does not know it.</summary>
    public string AdvertisedAddress { get; init; } = "";

    /// <summary>The log formats that the sender's build supports.</summary>
    public LogFormatRange SupportedLogFormats { get; init; } = LogFormatRange.First;

    /// <summary>The sender's statement about its process and its directory, or null if it sends none.</summary>
    public MemberIdentityInfo? IdentityInfo { get; init; }

    public byte[] Encode()
    {
        byte[] body = new byte[
            FixedFieldsBytes + ClusterId.Length + 1 + AdvertisedAddress.Length + LogFormatRangeCodec.EncodedSize
            + MemberIdentityInfo.EncodedSize(IdentityInfo)];
        RaftWireWriter writer = new(body);
        writer.WriteInt64(From.Value);
        writer.WriteInt64(To.Value);
        writer.WriteByte(WireVersionMin);
        writer.WriteByte(WireVersionMax);
        writer.WriteByte(FeatureFlags);
        writer.WriteByte((byte)Purpose);
        writer.WriteShortAscii(ClusterId);
        writer.WriteShortAscii(AdvertisedAddress);
        LogFormatRangeCodec.Write(ref writer, SupportedLogFormats);
        IdentityInfo?.Write(ref writer);
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static HandshakeRequest? Decode(in ReadOnlySequence<byte> body)
    {
        if (body.Length > BodyBytesMax)
            return null;
        RaftWireReader reader = new(body.ToArray());
        HandshakeRequest hello = new()
        {
            From = new NodeId(reader.ReadInt64()),
            To = new NodeId(reader.ReadInt64()),
            WireVersionMin = reader.ReadByte(),
            WireVersionMax = reader.ReadByte(),
            FeatureFlags = reader.ReadByte(),
            Purpose = (ConnectionPurpose)reader.ReadByte(),
            ClusterId = reader.ReadShortAscii(),
            AdvertisedAddress = reader.IsAtEnd ? "" : reader.ReadShortAscii(),
            SupportedLogFormats = LogFormatRangeCodec.Read(ref reader),
            IdentityInfo = MemberIdentityInfo.Read(ref reader),
        };
        bool isForAnyMember =
            hello is { To.Value: 0, Purpose: ConnectionPurpose.Membership or ConnectionPurpose.Discovery or ConnectionPurpose.Operator };
        bool isValid = !reader.HasFailed && hello.From.Value >= 1 && (hello.To.Value >= 1 || isForAnyMember)
            && hello.WireVersionMin <= hello.WireVersionMax && hello.SupportedLogFormats.IsValid;
        return isValid ? hello : null;
    }
}
