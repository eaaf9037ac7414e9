using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using RaftKv.Raft;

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
        int identityOffset = FixedFieldsBytes + ClusterId.Length + 1 + AdvertisedAddress.Length + LogFormatRangeCodec.EncodedSize;
        byte[] body = new byte[identityOffset + MemberIdentityInfo.EncodedSize(IdentityInfo)];
        BinaryPrimitives.WriteInt64LittleEndian(body, From.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(8), To.Value);
        body[16] = WireVersionMin;
        body[17] = WireVersionMax;
        body[18] = FeatureFlags;
        body[19] = (byte)Purpose;
        body[20] = (byte)ClusterId.Length;
        Encoding.ASCII.GetBytes(ClusterId, body.AsSpan(FixedFieldsBytes));
        Span<byte> bytesAfterClusterId = body.AsSpan(FixedFieldsBytes + ClusterId.Length);
        bytesAfterClusterId[0] = (byte)AdvertisedAddress.Length;
        Encoding.ASCII.GetBytes(AdvertisedAddress, bytesAfterClusterId[1..]);
        LogFormatRangeCodec.Encode(bytesAfterClusterId[(1 + AdvertisedAddress.Length)..], SupportedLogFormats);
        MemberIdentityInfo.Encode(body.AsSpan(identityOffset), IdentityInfo);
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static HandshakeRequest? Decode(in ReadOnlySequence<byte> body)
    {
        if (body.Length is < FixedFieldsBytes or > BodyBytesMax)
            return null;
        byte[] bytes = body.ToArray();
        long senderId = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        long recipientId = BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(8));
        int clusterIdLength = bytes[20];
        bool isForAnyMember = recipientId == 0
            && (ConnectionPurpose)bytes[19] is ConnectionPurpose.Membership or ConnectionPurpose.Discovery or ConnectionPurpose.Operator;
        if (clusterIdLength > bytes.Length - FixedFieldsBytes || senderId < 1 || (recipientId < 1 && !isForAnyMember) || bytes[16] > bytes[17])
            return null;
        ReadOnlySpan<byte> bytesAfterClusterId = bytes.AsSpan(FixedFieldsBytes + clusterIdLength);
        int addressLength = bytesAfterClusterId.IsEmpty ? 0 : bytesAfterClusterId[0];
        if (addressLength > 0 && addressLength >= bytesAfterClusterId.Length)
            return null;
        ReadOnlySpan<byte> bytesAfterAddress = bytesAfterClusterId.IsEmpty ? bytesAfterClusterId : bytesAfterClusterId[(1 + addressLength)..];
        if (LogFormatRangeCodec.Decode(bytesAfterAddress) is not { } logFormats)
            return null;
        if (!MemberIdentityInfo.TryDecode(bytesAfterAddress.IsEmpty ? bytesAfterAddress : bytesAfterAddress[LogFormatRangeCodec.EncodedSize..],
            out MemberIdentityInfo? identityInfo))
            return null;
        return new HandshakeRequest
        {
            ClusterId = Encoding.ASCII.GetString(bytes.AsSpan(FixedFieldsBytes, clusterIdLength)),
            From = new NodeId(senderId),
            To = new NodeId(recipientId),
            WireVersionMin = bytes[16],
            WireVersionMax = bytes[17],
            FeatureFlags = bytes[18],
            Purpose = (ConnectionPurpose)bytes[19],
            AdvertisedAddress = addressLength == 0 ? "" : Encoding.ASCII.GetString(bytesAfterClusterId.Slice(1, addressLength)),
            SupportedLogFormats = logFormats,
            IdentityInfo = identityInfo,
        };
    }
}
