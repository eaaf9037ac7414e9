using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;

namespace RaftKv.Node.Transport;

/// <summary>Loads certificates from PEM files, and reloads them when a file changes.</summary>
/// <remarks>
/// The files are checked whenever the certificates are requested, at most once in <see cref="LookInterval"/>. If they are unreadable or do not
/// match, as during a replacement, the previous certificates stay in use and a warning is logged.
/// </remarks>
public sealed class PemCertificateSource : ICertificateSource
{
    private readonly Lock _lock = new();
    private readonly string _certificatePath;
    private readonly string _keyPath;
    private readonly string _rootsPath;
    private readonly TimeProvider _clock;
    private readonly ILogger _logger;
    private readonly bool _acceptsCertificatesWithoutMemberUri;
    private TransportCertificates _currentCertificates;
    private string _filesHash;
    private string? _reloadError;
    private long _lastCheckTimestamp;

    /// <summary>Reads the files.</summary>
    /// <param name="certificatePath">The member's certificate, optionally followed by intermediate certificates.</param>
    /// <param name="keyPath">The certificate's unencrypted private key.</param>
    /// <param name="rootsPath">The trusted roots.</param>
    /// <param name="time">The source of time; default <see cref="TimeProvider.System"/>.</param>
    /// <param name="logger">Receives an event for each reload, and warnings about unreadable files; default none.</param>
    /// <exception cref="RaftKvException">The files are unreadable or do not match. The message includes the files and the reason.</exception>
    public PemCertificateSource(
        string certificatePath, string keyPath, string rootsPath, TimeProvider? time = null, ILogger? logger = null)
    {
        (_certificatePath, _keyPath, _rootsPath) = (certificatePath, keyPath, rootsPath);
        _clock = time ?? TimeProvider.System;
        _logger = GuardedLogger.Wrap(logger);
        if ((SecretFileValidator.FindError("The certificate file", certificatePath) ?? SecretFileValidator.FindError("The key file", keyPath)
            ?? SecretFileValidator.FindError("The file of trusted roots", rootsPath)) is { } error)
        {
            throw new RaftKvException(error, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        }
        try
        {
            _filesHash = ComputeFilesHash();
            _currentCertificates = ReadPemFiles();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new RaftKvException(DescribeFailure(e), WriteOutcome.NotApplied, null, e) { Error = RaftKvError.InvalidOptions };
        }
        _lastCheckTimestamp = _clock.GetTimestamp();
    }

    /// <summary>How long loaded certificates are used before the files are checked again.</summary>
    /// <value>Default 10 s; 0 checks for each connection.</value>
    public TimeSpan LookInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <inheritdoc cref="TransportCertificates.AcceptsUnnamed"/>
    public bool AcceptsUnnamed
    {
        get => _acceptsCertificatesWithoutMemberUri;
        init
        {
            _acceptsCertificatesWithoutMemberUri = value;
            _currentCertificates = CreateCertificates(
                _currentCertificates.Certificate, _currentCertificates.Intermediates, _currentCertificates.TrustedRoots);
        }
    }

    /// <inheritdoc/>
    public TransportCertificates Current()
    {
        lock (_lock)
        {
            if (_clock.GetElapsedTime(_lastCheckTimestamp) < LookInterval)
                return _currentCertificates;
            _lastCheckTimestamp = _clock.GetTimestamp();
            try
            {
                string filesHash = ComputeFilesHash();
                if (filesHash != _filesHash)
                {
                    (_currentCertificates, _filesHash) = (ReadPemFiles(), filesHash);
                    NodeLog.CertificatesReloaded(
                        _logger, _certificatePath,
                        CertificateUtilities.DescribeCertificateAndRoots(_currentCertificates.Certificate, _currentCertificates.TrustedRoots));
                }
                _reloadError = null;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
            {
                if (_reloadError != e.Message)
                    NodeLog.CertificatesKept(_logger, DescribeFailure(e));
                _reloadError = e.Message;
            }
            return _currentCertificates;
        }
    }

    private string ComputeFilesHash() => CertificateUtilities.HashFiles(_certificatePath, _keyPath, _rootsPath);

    private TransportCertificates ReadPemFiles()
    {
        (X509Certificate2 certificate, X509Certificate2Collection intermediates) =
            CertificateUtilities.ReadCertificateWithKey(_certificatePath, _keyPath);
        return CreateCertificates(certificate, intermediates, CertificateUtilities.ReadRootCertificates(_rootsPath));
    }

    private TransportCertificates CreateCertificates(
        X509Certificate2 certificate, X509Certificate2Collection intermediates, X509Certificate2Collection roots) =>
        new()
        {
            Certificate = certificate,
            Intermediates = intermediates,
            TrustedRoots = roots,
            AcceptsUnnamed = _acceptsCertificatesWithoutMemberUri,
        };

    private string DescribeFailure(Exception error) =>
        $"The certificates in {_certificatePath}, {_keyPath} and {_rootsPath} cannot be used: {error.Message}";
}
