using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;

namespace RaftKv.Client.Connections;

/// <summary>The client's TLS settings. The files are read for each connection, so that renewed certificates take effect.</summary>
internal sealed class ClientTlsHandshaker(RaftKvClientOptions options)
{
    private readonly (string? Trusted, string? Certificate, string? Key) _certificatePaths =
        (options.TrustedCaFile, options.CertificateFile, options.KeyFile);

    /// <summary>Runs the TLS handshake. The result owns the connection. If the handshake fails, the connection is closed.</summary>
    /// <exception cref="AuthenticationException">The server is not trusted, or a file cannot be used; the message says why.</exception>
    public async Task<Stream> HandshakeAsync(Stream plainStream, string host, CancellationToken cancellationToken)
    {
        SslStream tlsStream = new(plainStream, leaveInnerStreamOpen: false);
        try
        {
            await tlsStream.AuthenticateAsClientAsync(LoadOptions(host), cancellationToken).ConfigureAwait(false);
            return tlsStream;
        }
        catch
        {
            await tlsStream.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private SslClientAuthenticationOptions LoadOptions(string host)
    {
        try
        {
            SslClientAuthenticationOptions tlsOptions = CertificateUtilities.CreateClientTlsOptions(
                _certificatePaths.Trusted, _certificatePaths.Certificate, _certificatePaths.Key);
            (tlsOptions.TargetHost, tlsOptions.ApplicationProtocols) = (host, [SslApplicationProtocol.Http2]);
            return tlsOptions;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new AuthenticationException(e.Message);
        }
    }
}
