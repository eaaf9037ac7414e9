using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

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
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly bool _acceptsUnnamed;
    private TransportCertificates _current;
    private string _fingerprint;
    private string? _failure;
    private long _checkedAt;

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
        _time = time ?? TimeProvider.System;
        _logger = logger ?? NullLogger.Instance;
        if ((SecretFileValidator.FindError("The certificate file", certificatePath) ?? SecretFileValidator.FindError("The key file", keyPath)
            ?? SecretFileValidator.FindError("The file of trusted roots", rootsPath)) is { } error)
        {
            throw new RaftKvException(error, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        }
        try
        {
            _fingerprint = Fingerprint();
            _current = Read();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new RaftKvException(DescribeFailure(e), WriteOutcome.NotApplied, null, e) { Error = RaftKvError.InvalidOptions };
        }
        _checkedAt = _time.GetTimestamp();
    }

    /// <summary>How long loaded certificates are used before the files are checked again.</summary>
    /// <value>Default 10 s; 0 checks for each connection.</value>
    public TimeSpan LookInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <inheritdoc cref="TransportCertificates.AcceptsUnnamed"/>
    public bool AcceptsUnnamed
    {
        get => _acceptsUnnamed;
        init
        {
            _acceptsUnnamed = value;
            _current = CreateCertificates(_current.Certificate, _current.Intermediates, _current.TrustedRoots);
        }
    }

    /// <inheritdoc/>
    public TransportCertificates Current()
    {
        lock (_lock)
        {
            if (_time.GetElapsedTime(_checkedAt) < LookInterval)
                return _current;
            _checkedAt = _time.GetTimestamp();
            try
            {
                string fingerprint = Fingerprint();
                if (fingerprint != _fingerprint)
                {
                    (_current, _fingerprint) = (Read(), fingerprint);
                    NodeLog.CertificatesReloaded(
                        _logger, _certificatePath, CertificateUtilities.Summarize(_current.Certificate, _current.TrustedRoots));
                }
                _failure = null;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
            {
                if (_failure != e.Message)
                    NodeLog.CertificatesKept(_logger, DescribeFailure(e));
                _failure = e.Message;
            }
            return _current;
        }
    }

    private string Fingerprint() => CertificateUtilities.HashFiles(_certificatePath, _keyPath, _rootsPath);

    private TransportCertificates Read()
    {
        (X509Certificate2 certificate, X509Certificate2Collection intermediates) = CertificateUtilities.ReadWithKey(_certificatePath, _keyPath);
        return CreateCertificates(certificate, intermediates, CertificateUtilities.ReadRoots(_rootsPath));
    }

    private TransportCertificates CreateCertificates(
        X509Certificate2 certificate, X509Certificate2Collection intermediates, X509Certificate2Collection roots) =>
        new() { Certificate = certificate, Intermediates = intermediates, TrustedRoots = roots, AcceptsUnnamed = _acceptsUnnamed };

    private string DescribeFailure(Exception error) =>
        $"The certificates in {_certificatePath}, {_keyPath} and {_rootsPath} cannot be used: {error.Message}";
}
