using System.Buffers;
using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Reads and validates a dialer's hello.</summary>
internal static class HandshakeRequestReader
{
    /// <summary>Returns the hello, or the reason why none could be read.</summary>
    public static (HandshakeRequest? Hello, HandshakeRefusal? Refused) Read(PeerConnection connection, WireFormat handshakeFormat)
    {
        FrameReadStatus status = FrameReader.Read(connection, handshakeFormat, HandshakeRequest.BodyBytesMax, out FrameKind kind, out byte[] body);
        if (status != FrameReadStatus.Done)
            return (null, FindUnexpectedCredentials(connection.ReceiveBuffer.UnreadBytes.FirstSpan) ?? HandshakeRefusal.Of(status));
        if (kind != FrameKind.Hello)
            return (null, new HandshakeRefusal(kind == FrameKind.Refusal ? HandshakeRefusal.DecodeText(body) : "it did not send a handshake"));
        HandshakeRequest? hello = HandshakeRequest.Decode(new ReadOnlySequence<byte>(body));
        return hello is null ? (null, HandshakeRefusal.Of(FrameReadStatus.Malformed)) : (hello, null);
    }

    /// <summary>
    /// Called after a frame of another cluster was rejected. Returns that cluster's frame format if the frame was a member's hello addressed to this
    /// member. Otherwise returns null, because a member lookup relies on an unreadable response to recognize another cluster.
    /// </summary>
    public static WireFormat? WireFormatOfOtherCluster(PeerConnection connection, WireFormat handshakeFormat, NodeId self)
    {
        ReadOnlySequence<byte> unreadBytes = connection.ReceiveBuffer.UnreadBytes;
        WireFormat peerFormat = handshakeFormat with { ClusterTag = PeerFrameCodec.ReadClusterTag(unreadBytes) };
        bool isHello = PeerFrameCodec.TryRead(
            ref unreadBytes, peerFormat, HandshakeRequest.BodyBytesMax, out FrameKind kind, out ReadOnlySequence<byte> body) == FrameReadStatus.Done
            && kind == FrameKind.Hello;
        return isHello && HandshakeRequest.Decode(body) is { Purpose: ConnectionPurpose.Messages } hello && hello.To == self ? peerFormat : null;
    }

    /// <summary>Returns the advertised address of a node of this cluster that is not a peer. Returns null for any other sender.</summary>
    public static EndPoint? AddressOfUnknownPeer(HandshakeRequest hello, TcpTransportOptions options, Func<NodeId, bool> isPeer)
    {
        bool isUnknownPeer = hello.Purpose is not (ConnectionPurpose.Membership or ConnectionPurpose.Operator) && hello.ClusterId == options.ClusterId
            && hello.To == options.Self && hello.From != options.Self && hello.IdentityInfo is not { IsFromUnsupportedRelease: true }
            && !isPeer(hello.From) && options.IdentityTracker?.FindClusterMismatch(hello.From, hello.IdentityInfo) is null;
        return isUnknownPeer && MemberEndPoint.TryParse(hello.AdvertisedAddress, out EndPoint? address) ? address : null;
    }

    /// <summary>Returns the reason to reject a hello, or null to accept it.</summary>
    public static HandshakeRefusal? Validate(HandshakeRequest hello, TcpTransportOptions options, Func<NodeId, bool> isPeer)
    {
        // Check an unsupported member's hello too. Its statement keeps this member from bootstrapping a second cluster, and the code does the
        // same for it.
        HandshakeRefusal? refusal = CheckAndRecord(hello, options, isPeer);
        return !MemberIdentityInfo.IsRefusedAtHandshake(hello.IdentityInfo, hello.Purpose) ? refusal
            : options.IdentityTracker?.ExistingClusterMessage is null ? HandshakeRefusal.UnsupportedRelease
            : HandshakeRefusal.UnsupportedRelease with { Code = HandshakeRefusalCode.HasCluster };
    }

    private static HandshakeRefusal? CheckAndRecord(HandshakeRequest hello, TcpTransportOptions options, Func<NodeId, bool> isPeer)
    {
        if (hello.ClusterId != options.ClusterId)
            return new($"it belongs to cluster {hello.ClusterId}, this is {options.ClusterId}");
        if (hello.WireVersionMin > WireFormat.VersionMax || hello.WireVersionMax < WireFormat.VersionMin)
        {
            return new($"it supports versions {hello.WireVersionMin} to {hello.WireVersionMax} of this protocol, "
                + $"this member {WireFormat.VersionMin} to {WireFormat.VersionMax}");
        }

        if (hello.Purpose == ConnectionPurpose.Discovery)
            return options.DiscoveryHandler is null ? new("it sent a discovery probe, but this member does not use Peers") : null;

        // An operator is not a member. Its admission depends on how the connection is secured, and is decided after the welcome.
        if (hello.Purpose == ConnectionPurpose.Operator)
            return null;
        if (!hello.SupportedLogFormats.Overlaps(options.Formats))
            return new($"its build supports log format {hello.SupportedLogFormats}, this member's {options.Formats}");
        bool isMembershipRequest = hello.Purpose == ConnectionPurpose.Membership;
        bool isForOtherMember = hello.To != options.Self && !(isMembershipRequest && hello.To == NodeId.None);

        // With Peers, another deployment may dial addresses that its members once had. That is not a conflict between two clusters.
        if (hello.From != options.Self && !(isForOtherMember && options.DiscoveryHandler is not null)
            && options.IdentityTracker?.FindClusterMismatch(
                hello.From, hello.IdentityInfo, allowsEmptyNonMember: isMembershipRequest) is { } mismatch)
        {
            return new(mismatch, hello.IdentityInfo is { Groups.Count: 0 } ? HandshakeRefusalCode.HasCluster : HandshakeRefusalCode.Other);
        }

        if (isForOtherMember)
            return new($"it looks for member {hello.To}, this is member {options.Self}");
        if (hello.Purpose == ConnectionPurpose.Messages && hello.From != options.Self)
            options.IdentityTracker?.RecordHello(hello.IdentityInfo);
        if (!isPeer(hello.From) && !(isMembershipRequest && hello.From != options.Self))
            return new($"it says it is member {hello.From}, which is no other member here", HandshakeRefusalCode.NotAPeer);
        bool isServed = hello.Purpose == ConnectionPurpose.UrgentMessages ? options.UrgentReceiver is not null : Enum.IsDefined(hello.Purpose);
        return isServed ? null : new($"it connects for purpose {(int)hello.Purpose}, which is unknown here");
    }

    // A member that has the matching credentials has consumed these bytes before it reads the hello.
    private static HandshakeRefusal? FindUnexpectedCredentials(ReadOnlySpan<byte> firstBytes) => firstBytes switch
    {
        [TlsHandshake.HandshakeRecordType, ..] => new(
            "it begins with TLS, but the dialed member has neither a shared secret nor certificates", HandshakeRefusalCode.CredentialsUnexpected),
        _ when firstBytes.StartsWith(SharedSecretHandshake.Magic) =>
            new("it has a shared secret, but the dialed member has none", HandshakeRefusalCode.CredentialsUnexpected),
        _ => null,
    };
}
