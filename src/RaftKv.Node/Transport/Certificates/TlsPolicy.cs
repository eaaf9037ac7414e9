using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Transport;

/// <summary>Requirements for a TLS connection, in addition to a valid certificate from a trusted root.</summary>
public sealed class TlsPolicy
{
    /// <summary>No additional requirements.</summary>
    public static TlsPolicy Default { get; } = new();

    /// <summary>The versions of TLS that may be used.</summary>
    /// <value>Default <see cref="SslProtocols.None"/>: 1.2 and 1.3 between members, and the system's choice for clients.</value>
    public SslProtocols Protocols { get; init; }

    /// <summary>The cipher suites that may be used. Windows cannot set them for a single program.</summary>
    /// <value>Default null: the system's choice.</value>
    public CipherSuitesPolicy? CipherSuites { get; init; }

    /// <summary>
    /// Returns a reason to reject a trusted certificate, or null to accept it. The reason is logged. The connection waits for the call.
    /// </summary>
    /// <value>Default null: all trusted certificates are accepted.</value>
    public Func<TlsPeer, string?>? Refuses { get; init; }

    /// <summary>Returns those of the given certificates that are revoked. It is called periodically for open connections.</summary>
    internal Func<IEnumerable<RevocableCertificate>, IEnumerable<RevocableCertificate>>? FindRevoked { get; init; }

    /// <summary>
    /// Returns why a certificate that has only URIs of other systems, such as SPIFFE, may not act as a member, or null if it may. Without this
    /// function, such a certificate identifies no member.
    /// </summary>
    internal Func<X509Certificate2, string?>? RefusesForeignIdentity { get; init; }
}
