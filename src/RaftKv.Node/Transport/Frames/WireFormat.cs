using System.Text;

namespace RaftKv.Node.Transport;

/// <summary>The frame format of one connection, as negotiated in its handshake.</summary>
/// <param name="ClusterTag">CRC-32C of the cluster's name, in every frame.</param>
/// <param name="Version">The negotiated version. It is 0 during the handshake, whose frames are the same in all versions.</param>
/// <param name="FeatureFlags">The optional features that both sides support, as bits such as <see cref="CompressionFlag"/>.</param>
internal readonly record struct WireFormat(uint ClusterTag, byte Version, byte FeatureFlags = 0)
{
    /// <summary>The version of the handshake's own frames.</summary>
    public const byte HandshakeVersion = 0;

    /// <summary>The oldest version that this node supports.</summary>
    public const byte VersionMin = 1;

    /// <summary>The newest version that this node supports.</summary>
    public const byte VersionMax = 1;

    /// <summary>The optional features that this node supports.</summary>
    public const byte SupportedFeatures =
        CompressionFlag | LogRepairFlag | ConsistencyChecksFlag | DatagramsFlag | IdentityUpdatesFlag | MembershipSafetyChecksFlag | KeepaliveFlag;

    /// <summary>Long bodies of <see cref="FrameKind.Messages"/> and <see cref="FrameKind.Repair"/> may be compressed.</summary>
    public const byte CompressionFlag = 1;

    /// <summary>Both sides of a connection for messages send <see cref="FrameKind.Keepalive"/>.</summary>
    public const byte KeepaliveFlag = 64;

    /// <summary>In a hello: the sender has <c>LeaseReads</c> on. It is not negotiated.</summary>
    public const byte LeaseReadsFlag = 128;

    /// <summary>In a welcome: the sender accepts an urgent connection. Earlier releases neither set nor read that bit there.</summary>
    public const byte UrgentConnectionFlag = 128;

    private const byte LogRepairFlag = 2;
    private const byte ConsistencyChecksFlag = 4;
    private const byte DatagramsFlag = 8;
    private const byte IdentityUpdatesFlag = 16;
    private const byte MembershipSafetyChecksFlag = 32;

    /// <summary>Whether the peer supports the leader's quorum and catch-up checks of membership changes, and forced changes.</summary>
    public bool SupportsMembershipSafetyChecks => (FeatureFlags & MembershipSafetyChecksFlag) != 0;

    /// <summary>Whether the other side knows <see cref="FrameKind.Repair"/>.</summary>
    public bool SupportsLogRepair => (FeatureFlags & LogRepairFlag) != 0;

    /// <summary>Whether the other side knows <see cref="FrameKind.ConsistencyCheck"/>.</summary>
    public bool SupportsConsistencyChecks => (FeatureFlags & ConsistencyChecksFlag) != 0;

    /// <summary>Whether the other side knows <see cref="FrameKind.Datagram"/>.</summary>
    public bool SupportsDatagrams => (FeatureFlags & DatagramsFlag) != 0;

    /// <summary>Whether the other side knows <see cref="FrameKind.IdentityUpdate"/>.</summary>
    public bool SupportsIdentityUpdates => (FeatureFlags & IdentityUpdatesFlag) != 0;

    /// <summary>Whether the other side sends and expects <see cref="FrameKind.Keepalive"/>.</summary>
    public bool SupportsKeepalive => (FeatureFlags & KeepaliveFlag) != 0;

    /// <summary>Whether the accepting side serves an urgent connection, and returns <see cref="FrameKind.Echo"/>.</summary>
    public bool SupportsUrgentConnection => (FeatureFlags & UrgentConnectionFlag) != 0;

    /// <summary>Whether bodies may be compressed.</summary>
    public bool SupportsCompression => (FeatureFlags & CompressionFlag) != 0;

    /// <summary>Returns the format of a cluster's handshake frames.</summary>
    public static WireFormat ForHandshake(string clusterId) =>
        new(Crc32C.Compute(Encoding.ASCII.GetBytes(clusterId)), HandshakeVersion);
}
