using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;

namespace RaftKv.Client.Connections;

/// <summary>The client's TLS settings. The files are read for each connection, so that renewed certificates take effect.</summary>
internal sealed class ClientTlsHandshaker(RaftKvClientOptions options)
{
    private readonly (string? Trusted, string? Certificate, string? Key) _files = (options.TrustedCaFile, options.CertificateFile, options.KeyFile);

    /// <summary>Runs the TLS handshake. The result owns the connection. If the handshake fails, the connection is closed.</summary>
    /// <exception cref="AuthenticationException">The server is not trusted, or a file cannot be used; the message says why.</exception>
    public async Task<Stream> HandshakeAsync(Stream plain, string host, CancellationToken cancellationToken)
    {
        SslStream tls = new(plain, leaveInnerStreamOpen: false);
        try
        {
            await tls.AuthenticateAsClientAsync(LoadOptions(host), cancellationToken).ConfigureAwait(false);
            return tls;
        }
        catch
        {
            await tls.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private SslClientAuthenticationOptions LoadOptions(string host)
    {
        try
        {
            SslClientAuthenticationOptions tls = CertificateUtilities.CreateClientTlsOptions(_files.Trusted, _files.Certificate, _files.Key);
            (tls.TargetHost, tls.ApplicationProtocols) = (host, [SslApplicationProtocol.Http2]);
            return tls;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new AuthenticationException(e.Message);
        }
    }
}
