using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using RaftKv.Node;
using RaftKv.Node.Transport;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// The server's certificate and the CAs that it trusts for clients. The files are checked for changes on each connection, and periodically
/// while clients with certificates are connected. If they cannot be read, as during a replacement, the previous certificates stay in use.
/// </summary>
internal sealed class ServerCertificateProvider
{
    private readonly EtcdTls _tlsSettings;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Lock _lock = new();
    private readonly ConnectionTrustMonitor _trustMonitor = new();
    private (SslStreamCertificateContext Own, X509ChainPolicy? Trust) _currentCertificates;
    private string _filesFingerprint;
    private string? _lastReloadError;
    private string? _lastTrustCheckError;
    private ITimer? _trustCheckTimer;
    private int _monitoredConnectionCount;

    /// <exception cref="IOException">A file cannot be read.</exception>
    /// <exception cref="CryptographicException">A file has the wrong content, or the certificate and the key do not match.</exception>
    public ServerCertificateProvider(EtcdTls tlsSettings, TimeProvider time, ILogger logger)
    {
        (_tlsSettings, _time, _logger) = (tlsSettings, time, logger);
        SecretFileValidator.RequireExists("The certificate file", tlsSettings.CertificateFile);
        SecretFileValidator.RequireExists("The key file", tlsSettings.KeyFile);
        if (tlsSettings.TrustedRootsFile is { } trustedRootsFile)
            SecretFileValidator.RequireExists("The file of trusted roots", trustedRootsFile);
        _filesFingerprint = ComputeFilesFingerprint();
        _currentCertificates = ReadCertificates();
    }

    /// <summary>
    /// Returns the TLS options for a connection. <see cref="CertificateRejectionResponder.CreateMiddleware"/> must run next, because the validation
    /// callback only records a rejection.
    /// </summary>
    [SuppressMessage("Security", "CA5359", Justification = "The callback keeps its verdict, and CertificateRefusal goes by it.")]
    public SslServerAuthenticationOptions GetTlsOptions(ConnectionContext connection)
    {
        (SslStreamCertificateContext serverCertificate, X509ChainPolicy? trustPolicy) = GetOrReloadCertificates();
        SslServerAuthenticationOptions options = new()
        {
            ServerCertificateContext = serverCertificate,
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
            EnabledSslProtocols = _tlsSettings.Policy.Protocols,
            CipherSuitesPolicy = _tlsSettings.Policy.CipherSuites,
        };
        if (trustPolicy is null)
            return options;
        // Disable session resumption, because the certificate may have been revoked since the client's last session.
        (options.ClientCertificateRequired, options.CertificateChainPolicy, options.AllowTlsResume) = (true, trustPolicy, false);
        CertificateRejectionResponder rejectionResponder = new() { RejectionReason = "its certificate was not examined" };
        connection.Features.Set(rejectionResponder);
        options.RemoteCertificateValidationCallback = (_, certificate, chain, errors) =>
        {
            rejectionResponder.RejectionReason = CertificateUtilities.FindTrustError(certificate, chain, errors)
                ?? _tlsSettings.Policy.Refuses?.Invoke(new TlsPeer(chain!, connection.RemoteEndPoint, wasDialed: false));
            if (rejectionResponder.RejectionReason is { } rejectionReason)
                ApiLog.ConnectionRejected(_logger, connection.RemoteEndPoint, rejectionReason);
            else
                connection.Features.Set(new ConnectionTrustMonitor.VerifiedCertificateChain(chain!, wasDialed: false, requiresTrustAnchor: true));
            return true;
        };
        return options;
    }

    /// <summary>The connection middleware that closes a connection once its certificate is no longer trusted. Install it after TLS.</summary>
    public ConnectionDelegate CreateTrustMonitorMiddleware(ConnectionDelegate next) => connection =>
        connection.Features.Get<ConnectionTrustMonitor.VerifiedCertificateChain>() is { } verifiedChain
            ? RunWhileTrustedAsync(connection, verifiedChain, next)
            : next(connection);

    private async Task RunWhileTrustedAsync(
        ConnectionContext connection, ConnectionTrustMonitor.VerifiedCertificateChain verifiedChain, ConnectionDelegate next)
    {
        _trustMonitor.StartMonitoring(verifiedChain, reason =>
        {
            ApiLog.ConnectionRejected(_logger, connection.RemoteEndPoint, reason);
            connection.Abort(new ConnectionAbortedException(reason));
        });
        AdjustMonitoredConnectionCount(1);
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            _trustMonitor.StopMonitoring(verifiedChain);
            AdjustMonitoredConnectionCount(-1);
        }
    }

    // The timer exists only while connections are open, so it ends with the server.
    private void AdjustMonitoredConnectionCount(int delta)
    {
        lock (_lock)
        {
            _monitoredConnectionCount += delta;
            if (_monitoredConnectionCount > 0)
            {
                _trustCheckTimer ??= _time.CreateTimer(
                    _ => CloseUntrustedConnections(), null, ConnectionTrustMonitor.CheckInterval, ConnectionTrustMonitor.CheckInterval);
                return;
            }
            _trustCheckTimer?.Dispose();
            _trustCheckTimer = null;
        }
    }

    [SuppressMessage("Design", "CA1031", Justification = "An exception in a timer's callback would end the host's process.")]
    private void CloseUntrustedConnections()
    {
        try
        {
            X509Certificate2Collection trustedRoots = GetOrReloadCertificates().Trust!.CustomTrustStore;
            _trustMonitor.CloseUntrustedConnections(trustedRoots, trustedRoots, _tlsSettings.Policy);
            _lastTrustCheckError = null;
        }
        catch (Exception e)
        {
            if (_lastTrustCheckError != e.Message)
                ApiLog.CertificatesKept(_logger, _tlsSettings.CertificateFile, e.Message);
            _lastTrustCheckError = e.Message;
        }
    }

    private (SslStreamCertificateContext Own, X509ChainPolicy? Trust) GetOrReloadCertificates()
    {
        lock (_lock)
        {
            try
            {
                string fingerprint = ComputeFilesFingerprint();
                if (fingerprint != _filesFingerprint)
                {
                    (_currentCertificates, _filesFingerprint) = (ReadCertificates(), fingerprint);
                    string summary = CertificateUtilities.DescribeCertificateAndRoots(
                        _currentCertificates.Own.TargetCertificate, _currentCertificates.Trust?.CustomTrustStore);
                    NodeLog.CertificatesReloaded(_logger, _tlsSettings.CertificateFile, summary);
                }
                _lastReloadError = null;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
            {
                if (_lastReloadError != e.Message)
                    ApiLog.CertificatesKept(_logger, _tlsSettings.CertificateFile, e.Message);
                _lastReloadError = e.Message;
            }
            return _currentCertificates;
        }
    }

    private string ComputeFilesFingerprint() =>
        CertificateUtilities.HashFiles(_tlsSettings.CertificateFile, _tlsSettings.KeyFile, _tlsSettings.TrustedRootsFile);

    private (SslStreamCertificateContext Own, X509ChainPolicy? Trust) ReadCertificates()
    {
        (X509Certificate2 serverCertificate, X509Certificate2Collection intermediates) = CertificateUtilities.ReadCertificateWithKey(
            _tlsSettings.CertificateFile, _tlsSettings.KeyFile);
        if (serverCertificate.NotAfter < _time.GetUtcNow())
            ApiLog.CertificateExpired(_logger, _tlsSettings.CertificateFile, serverCertificate.NotAfter.ToUniversalTime());
        return (SslStreamCertificateContext.Create(serverCertificate, intermediates, offline: true),
            _tlsSettings.TrustedRootsFile is { } trustedRootsFile
                ? CertificateUtilities.CreateTrustPolicy(CertificateUtilities.ReadRootCertificates(trustedRootsFile))
                : null);
    }
}
