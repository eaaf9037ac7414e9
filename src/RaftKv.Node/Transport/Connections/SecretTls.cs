using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Transport;

/// <summary>TLS between members that share a secret and have no certificates. Bytes: docs/internals/wire.md.</summary>
/// <remarks>
/// The side that accepts shows a certificate that its process made, and any is taken. What authenticates is <see cref="SecretHandshake"/>, whose
/// proofs cover that certificate (RFC 5929, tls-server-end-point). Somebody in the middle has to show his own, so the proofs that he passes on do
/// not hold.
/// </remarks>
internal static class SecretTls
{
    // The key never leaves the process.
    private static readonly Lazy<SslStreamCertificateContext> _own = new(Make, LazyThreadSafetyMode.PublicationOnly);

    /// <exception cref="AuthenticationException">The handshake failed.</exception>
    public static void Accept(Connection connection, SslProtocols protocols)
    {
        SslStreamCertificateContext own = _own.Value;
        connection.BeginTls().AuthenticateAsServer(new SslServerAuthenticationOptions
        {
            ServerCertificateContext = own,
            EnabledSslProtocols = protocols,
            AllowRenegotiation = false,
            AllowTlsResume = false,
        });
        connection.ChannelBinding = own.TargetCertificate.GetCertHash(HashAlgorithmName.SHA256);
    }

    /// <exception cref="AuthenticationException">The handshake failed.</exception>
    public static void Connect(Connection connection, SslProtocols protocols)
    {
        SslStream tls = connection.BeginTls();
        tls.AuthenticateAsClient(new SslClientAuthenticationOptions
        {
            EnabledSslProtocols = protocols,
            AllowRenegotiation = false,
            AllowTlsResume = false,
            // So that the system's roots are not loaded, and nothing is fetched that a stranger's certificate points to.
            CertificateChainPolicy = CertificateChecks.Trusting([]),
            RemoteCertificateValidationCallback = static (_, shown, _, _) => shown is not null,
        });
        connection.ChannelBinding = tls.RemoteCertificate!.GetCertHash(HashAlgorithmName.SHA256);
    }

    // Nobody looks at its dates.
    private static SslStreamCertificateContext Make()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        X509Certificate2 made = new CertificateRequest("CN=raftkv", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(1000));
        return SslStreamCertificateContext.Create(TlsKeys.Usable(made), null, offline: true);
    }
}
