using System.Text;

namespace RaftKv.Node.Transport;

/// <summary>The frame format of one connection, as negotiated in its handshake.</summary>
/// <param name="ClusterTag">CRC-32C of the cluster's name, in every frame.</param>
/// <param name="Version">The negotiated version. It is 0 during the handshake, whose frames are the same in all versions.</param>
/// <param name="FeatureFlags">The feature bits of the welcome.</param>
internal readonly record struct WireFormat(uint ClusterTag, byte Version, byte FeatureFlags = 0)
{
    /// <summary>The version of the handshake's own frames.</summary>
    public const byte HandshakeVersion = 0;

    /// <summary>The oldest version that this node supports.</summary>
    public const byte VersionMin = 1;

    /// <summary>The newest version that this node supports.</summary>
    public const byte VersionMax = 1;

    /// <summary>The features in docs/internals/wire.md. Every supported release has them all, but 0.10 uses only those that it is offered.</summary>
    public const byte SupportedFeatures = 0b0111_1111;

    /// <summary>In a hello: the sender has <c>LeaseReads</c> on. It is not negotiated.</summary>
    public const byte LeaseReadsFlag = 128;

    /// <summary>In a welcome: the sender accepts an urgent connection.</summary>
    public const byte UrgentConnectionFlag = 128;

    /// <summary>Whether the accepting side serves an urgent connection, and returns <see cref="FrameKind.Echo"/>.</summary>
    public bool SupportsUrgentConnection => (FeatureFlags & UrgentConnectionFlag) != 0;

    /// <summary>Returns the format of a cluster's handshake frames.</summary>
    public static WireFormat ForHandshake(string clusterId) =>
        new(Crc32C.Compute(Encoding.ASCII.GetBytes(clusterId)), HandshakeVersion);
}
