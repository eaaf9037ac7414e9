using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Transport;

/// <summary>TLS between members that share a secret and have no certificates. The encoding is in docs/internals/wire.md.</summary>
/// <remarks>
/// The acceptor presents a self-signed certificate, and the dialer accepts any. Authentication comes from <see cref="SharedSecretHandshake"/>, whose
/// proofs cover that certificate (RFC 5929, tls-server-end-point). A man in the middle has to present a different certificate, so the proofs that it
/// relays fail.
/// </remarks>
internal static class SelfSignedTlsHandshake
{
    public const string CertificateName = "CN=raftkv";

    // The key never leaves the process.
    private static readonly Lazy<SslStreamCertificateContext> _certificateContext = new(CreateCertificate, LazyThreadSafetyMode.PublicationOnly);

    /// <summary>Initializes the platform's certificate handling, which costs a third of a second of CPU time once in each process.</summary>
    /// <remarks>On Linux, the first certificate chain loads the system's roots, even if it does not trust them.</remarks>
    public static void WarmUp() => _ = _certificateContext.Value;

    /// <exception cref="AuthenticationException">The handshake failed.</exception>
    public static void AuthenticateAsServer(PeerConnection connection, SslProtocols protocols)
    {
        SslStreamCertificateContext context = _certificateContext.Value;
        connection.BeginTls().AuthenticateAsServer(new SslServerAuthenticationOptions
        {
            ServerCertificateContext = context,
            EnabledSslProtocols = protocols,
            AllowRenegotiation = false,
            AllowTlsResume = false,
        });
        connection.ChannelBinding = context.TargetCertificate.GetCertHash(HashAlgorithmName.SHA256);
    }

    /// <exception cref="AuthenticationException">The handshake failed.</exception>
    public static void AuthenticateAsClient(PeerConnection connection, string serverName, SslProtocols protocols)
    {
        SslStream tls = connection.BeginTls();
        tls.AuthenticateAsClient(new SslClientAuthenticationOptions
        {
            TargetHost = serverName,
            EnabledSslProtocols = protocols,
            AllowRenegotiation = false,
            AllowTlsResume = false,
            // This policy does not fetch URLs from the untrusted certificate.
            CertificateChainPolicy = CertificateUtilities.CreateTrustPolicy([]),
            RemoteCertificateValidationCallback = static (_, serverCertificate, _, _) => serverCertificate is not null,
        });
        connection.ChannelBinding = tls.RemoteCertificate!.GetCertHash(HashAlgorithmName.SHA256);
    }

    // The validity dates are never checked.
    private static SslStreamCertificateContext CreateCertificate()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        X509Certificate2 certificate = new CertificateRequest(CertificateName, key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(1000));
        return SslStreamCertificateContext.Create(TlsKeyImporter.EnsureUsable(certificate), null, offline: true);
    }
}
