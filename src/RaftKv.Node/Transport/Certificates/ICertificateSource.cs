using System.Net;

namespace RaftKv.Node.Transport;

/// <summary>
/// Provides the certificates for connections between members. It is called for each connection, so new certificates take effect without a restart.
/// It is also called once a second, to close the connections whose certificate authority is no longer trusted. It must be thread-safe.
/// </summary>
public interface ICertificateSource
{
    /// <summary>Returns the current certificates. It must be fast, because a connection waits for it.</summary>
    /// <remarks>If it throws, the connection is rejected and the message is logged.</remarks>
    TransportCertificates Current();

    /// <summary>Returns the certificates for outgoing connections. By default they are those of <see cref="Current"/>.</summary>
    TransportCertificates CurrentForDialing() => Current();

    /// <summary>Additional requirements for connections.</summary>
    TlsPolicy Policy => TlsPolicy.Default;

    /// <summary>
    /// Whether any certificate is accepted, regardless of its issuer. Connections are then encrypted, but any client can act as a member. Beyond
    /// loopback, that needs <see cref="MemberOptionsBase.AllowsUnauthenticatedMembers"/> or a shared secret.
    /// </summary>
    bool TrustsAnybody => false;

    /// <summary>Whether connections to an address always use TLS. If false, TLS is used only when the member there requires it.</summary>
    /// <remarks>Use this to enable TLS one member at a time. By default, and always with a shared secret, every connection uses TLS.</remarks>
    bool RequiresTlsTo(EndPoint address) => true;

    /// <summary>Whether connections without TLS are rejected at an address on which this member listens.</summary>
    /// <remarks>Beyond loopback, false needs <see cref="MemberOptionsBase.AllowsUnauthenticatedMembers"/>.</remarks>
    bool RequiresTlsAt(EndPoint listener) => true;
}
