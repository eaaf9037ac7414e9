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
    private readonly EtcdTls _tlsFiles;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Lock _lock = new();
    private readonly ConnectionTrustMonitor _monitor = new();
    private (SslStreamCertificateContext Own, X509ChainPolicy? Trust) _currentCertificates;
    private string _filesFingerprint;
    private string? _lastReloadError;
    private string? _lastTrustCheckError;
    private ITimer? _timer;
    private int _monitoredConnectionCount;

    /// <exception cref="IOException">A file cannot be read.</exception>
    /// <exception cref="CryptographicException">A file has the wrong content, or the certificate and the key do not match.</exception>
    public ServerCertificateProvider(EtcdTls files, TimeProvider time, ILogger logger)
    {
        (_tlsFiles, _time, _logger) = (files, time, logger);
        SecretFileValidator.RequireExists("The certificate file", files.CertificateFile);
        SecretFileValidator.RequireExists("The key file", files.KeyFile);
        if (files.TrustedRootsFile is { } trustedRootsFile)
            SecretFileValidator.RequireExists("The file of trusted roots", trustedRootsFile);
        _filesFingerprint = FingerprintFiles();
        _currentCertificates = ReadCertificates();
    }

    /// <summary>
    /// Returns the TLS options for a connection. <see cref="CertificateRejectionResponder.CreateMiddleware"/> must run next, because the validation
    /// callback only records a rejection.
    /// </summary>
    [SuppressMessage("Security", "CA5359", Justification = "The callback keeps its verdict, and CertificateRefusal goes by it.")]
    public SslServerAuthenticationOptions GetTlsOptions(ConnectionContext connection)
    {
        (SslStreamCertificateContext serverCertificate, X509ChainPolicy? trustPolicy) = GetOrReload();
        SslServerAuthenticationOptions options = new()
        {
            ServerCertificateContext = serverCertificate,
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
            EnabledSslProtocols = _tlsFiles.Policy.Protocols,
            CipherSuitesPolicy = _tlsFiles.Policy.CipherSuites,
        };
        if (trustPolicy is null)
            return options;
        // Disable session resumption, because the certificate may have been revoked since the client's last session.
        (options.ClientCertificateRequired, options.CertificateChainPolicy, options.AllowTlsResume) = (true, trustPolicy, false);
        CertificateRejectionResponder rejectionResponder = new() { Reason = "its certificate was not examined" };
        connection.Features.Set(rejectionResponder);
        options.RemoteCertificateValidationCallback = (_, certificate, chain, errors) =>
        {
            rejectionResponder.Reason = CertificateUtilities.FindTrustError(certificate, chain, errors)
                ?? _tlsFiles.Policy.Refuses?.Invoke(new TlsPeer(chain!, connection.RemoteEndPoint, wasDialed: false));
            if (rejectionResponder.Reason is { } refusal)
                ApiLog.ConnectionRejected(_logger, connection.RemoteEndPoint, refusal);
            else
                connection.Features.Set(new ConnectionTrustMonitor.VerifiedCertificateChain(chain!, wasDialed: false, needsAnchor: true));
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
        _monitor.StartMonitoring(verifiedChain, reason =>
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
            _monitor.StopMonitoring(verifiedChain);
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
                _timer ??= _time.CreateTimer(
                    _ => CloseUntrustedConnections(), null, ConnectionTrustMonitor.CheckInterval, ConnectionTrustMonitor.CheckInterval);
                return;
            }
            _timer?.Dispose();
            _timer = null;
        }
    }

    [SuppressMessage("Design", "CA1031", Justification = "An exception in a timer's callback would end the host's process.")]
    private void CloseUntrustedConnections()
    {
        try
        {
            X509Certificate2Collection trustedRoots = GetOrReload().Trust!.CustomTrustStore;
            _monitor.CloseUntrustedConnections(trustedRoots, trustedRoots, _tlsFiles.Policy);
            _lastTrustCheckError = null;
        }
        catch (Exception e)
        {
            if (_lastTrustCheckError != e.Message)
                ApiLog.CertificatesKept(_logger, _tlsFiles.CertificateFile, e.Message);
            _lastTrustCheckError = e.Message;
        }
    }

    private (SslStreamCertificateContext Own, X509ChainPolicy? Trust) GetOrReload()
    {
        lock (_lock)
        {
            try
            {
                string fingerprint = FingerprintFiles();
                if (fingerprint != _filesFingerprint)
                {
                    (_currentCertificates, _filesFingerprint) = (ReadCertificates(), fingerprint);
                    string summary = CertificateUtilities.DescribeCertificateAndRoots(
                        _currentCertificates.Own.TargetCertificate, _currentCertificates.Trust?.CustomTrustStore);
                    NodeLog.CertificatesReloaded(_logger, _tlsFiles.CertificateFile, summary);
                }
                _lastReloadError = null;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
            {
                if (_lastReloadError != e.Message)
                    ApiLog.CertificatesKept(_logger, _tlsFiles.CertificateFile, e.Message);
                _lastReloadError = e.Message;
            }
            return _currentCertificates;
        }
    }

    private string FingerprintFiles() => CertificateUtilities.HashFiles(_tlsFiles.CertificateFile, _tlsFiles.KeyFile, _tlsFiles.TrustedRootsFile);

    private (SslStreamCertificateContext Own, X509ChainPolicy? Trust) ReadCertificates()
    {
        (X509Certificate2 serverCertificate, X509Certificate2Collection intermediates) = CertificateUtilities.ReadCertificateWithKey(
            _tlsFiles.CertificateFile, _tlsFiles.KeyFile);
        if (serverCertificate.NotAfter < _time.GetUtcNow())
            ApiLog.CertificateExpired(_logger, _tlsFiles.CertificateFile, serverCertificate.NotAfter.ToUniversalTime());
        return (SslStreamCertificateContext.Create(serverCertificate, intermediates, offline: true),
            _tlsFiles.TrustedRootsFile is { } trustedRootsFile
                ? CertificateUtilities.CreateTrustPolicy(CertificateUtilities.ReadRoots(trustedRootsFile))
                : null);
    }
}
