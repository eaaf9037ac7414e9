using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>The response to an accepted hello, with the negotiated version and features.</summary>
/// <param name="WireVersion">The highest version that both sides support.</param>
/// <param name="FeatureFlags">The features offered in the hello that the acceptor supports too.</param>
/// <param name="SupportedLogFormats">The log formats that the acceptor's build supports.</param>
/// <param name="IdentityInfo">The acceptor's statement about its process and its directory, or null if it sends none.</param>
/// <remarks>
/// <c>version: 1 byte, features: 1 byte, formats: 8 bytes</c> (<see cref="LogFormatRangeCodec"/>), then the <see cref="MemberIdentityInfo"/>. The
/// last two may be missing. Trailing bytes are ignored, so that later versions can append fields.
/// </remarks>
internal readonly record struct HandshakeResponse(
    byte WireVersion, byte FeatureFlags, LogFormatRange SupportedLogFormats, MemberIdentityInfo? IdentityInfo = null)
{
    private const int FixedFieldsBytes = 2;

    public byte[] Encode()
    {
        byte[] body = new byte[FixedFieldsBytes + LogFormatRangeCodec.EncodedSize + MemberIdentityInfo.EncodedSize(IdentityInfo)];
        RaftWireWriter writer = new(body);
        writer.WriteByte(WireVersion);
        writer.WriteByte(FeatureFlags);
        LogFormatRangeCodec.Write(ref writer, SupportedLogFormats);
        IdentityInfo?.Write(ref writer);
        return body;
    }

    /// <summary>Returns null if the body is malformed or has a version that this node does not support.</summary>
    public static HandshakeResponse? Decode(ReadOnlySpan<byte> body)
    {
        RaftWireReader reader = new(body);
        HandshakeResponse welcome = new(
            WireVersion: reader.ReadByte(), FeatureFlags: reader.ReadByte(),
            LogFormatRangeCodec.Read(ref reader), MemberIdentityInfo.Read(ref reader));
        bool isSupported = welcome.WireVersion is >= WireFormat.VersionMin and <= WireFormat.VersionMax;
        return !reader.HasFailed && isSupported && welcome.SupportedLogFormats.IsValid ? welcome : null;
    }
}
