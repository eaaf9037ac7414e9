using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Settings;

/// <summary>Translates the TLS flags for client and peer connections.</summary>
internal sealed class TlsSettings
{
    private const string ClientFlagPrefix = "";
    private const string PeerFlagPrefix = "peer-";

    private static readonly string[] ClientRestrictionFlags =
        ["client-cert-auth", "client-crl-file", "client-cert-allowed-hostname", "client-cert-allowed-cn"];

    private static readonly string[] PeerRestrictionFlags =
        ["peer-client-cert-auth", "peer-crl-file", "peer-cert-allowed-hostname", "peer-cert-allowed-cn"];

    private readonly FlagValues _flags;
    private readonly string _dataDirectory;
    private readonly TlsVersionsAndCiphers _versionsAndCiphers;

    /// <exception cref="SettingsException">The flags contradict each other.</exception>
    public TlsSettings(FlagValues flags, string dataDirectory)
    {
        (_flags, _dataDirectory, _versionsAndCiphers) = (flags, dataDirectory, TlsVersionsAndCiphers.FromFlags(flags));
        ValidateFlags(ClientFlagPrefix, ClientRestrictionFlags);
        ValidateFlags(PeerFlagPrefix, PeerRestrictionFlags);
        if (CertificateFiles(PeerFlagPrefix) is not null && flags.GetTextOrNull("peer-trusted-ca-file") is null)
            throw new SettingsException("--peer-trusted-ca-file is missing: members need it to verify each other's certificates");
        if (flags.GetTextOrNull("peer-client-cert-file") is null != flags.GetTextOrNull("peer-client-key-file") is null)
            throw new SettingsException("--peer-client-cert-file and --peer-client-key-file must both be present or both absent");
    }

    /// <summary>Restrictions that do not apply to a listener, because its URL has no TLS.</summary>
    public IEnumerable<(string Name, string Reason)> RestrictionsIgnoredWithoutTls =>
        [.. FindIgnoredRestrictions("listen-client-urls", [.. ClientRestrictionFlags, "trusted-ca-file"]),
            .. FindIgnoredRestrictions("listen-peer-urls", PeerRestrictionFlags)];

    /// <summary>The certificates for clients; null when they are served without TLS.</summary>
    public EtcdTls? CreateTlsForClients()
    {
        if (SecureListenUrls(ClientFlagPrefix).Length == 0)
            return null;
        (string certificateFile, string keyFile) = CertificateFiles(ClientFlagPrefix) ?? GetOrCreateSelfSignedFiles(ClientFlagPrefix, "client");
        EtcdCertificateValidator validator = new(_flags.GetTextOrNull("client-crl-file"))
        {
            AllowedHosts = _flags.GetList("client-cert-allowed-hostname"),
            AllowedCommonNames = _flags.GetList("client-cert-allowed-cn"),
        };
        // As in etcd, a trusted CA file alone makes client certificates mandatory.
        return new EtcdTls
        {
            CertificateFile = certificateFile,
            KeyFile = keyFile,
            TrustedRootsFile = TrustedCaFile(ClientFlagPrefix),
            Policy = _versionsAndCiphers.CreatePolicy(validator),
        };
    }

    /// <summary>
    /// The certificates for peer connections, or null if there are none. A member that listens without TLS still uses them to dial members with TLS.
    /// </summary>
    /// <exception cref="RaftKvException">The files cannot be used.</exception>
    public ICertificateSource? CreatePeerCertificateSource(PeerUrlResolver urlResolver, ILogger logger)
    {
        // Check that the files exist, because configuration templates often name them even when TLS is off.
        bool canDialWithTls = CertificateFiles(PeerFlagPrefix) is var (certificateFile, keyFile)
            ? File.Exists(certificateFile) && File.Exists(keyFile) && File.Exists(TrustedCaFile(PeerFlagPrefix))
            : _flags.GetBool("peer-auto-tls");
        if (SecureListenUrls(PeerFlagPrefix).Length == 0 && !canDialWithTls)
            return null;
        string? trustedCaFile = TrustedCaFile(PeerFlagPrefix);
        PemCertificateSource CreateSource((string Certificate, string Key) pair) =>
            new(pair.Certificate, pair.Key, trustedCaFile ?? pair.Certificate, null, logger) { AcceptsUnnamed = true };

        EtcdCertificateValidator validator = new(_flags.GetTextOrNull("peer-crl-file"))
        {
            AllowedHosts = _flags.GetList("peer-cert-allowed-hostname"),
            AllowedCommonNames = _flags.GetList("peer-cert-allowed-cn"),
            VerifiesServerHost = trustedCaFile is not null,
            VerifiesClientHost = trustedCaFile is not null
                && !_flags.GetBool("experimental-peer-skip-client-san-verification") && !_flags.GetBool("peer-skip-client-san-verification"),
        };
        PemCertificateSource listeningSource = CreateSource(CertificateFiles(PeerFlagPrefix) ?? GetOrCreateSelfSignedFiles(PeerFlagPrefix, "peer"));
        PemCertificateSource dialingSource = CertificateFiles("peer-client-") is { } files ? CreateSource(files) : listeningSource;
        return new PeerCertificateSource(
            listeningSource, dialingSource, _versionsAndCiphers.CreatePolicy(validator), TrustsAnybody: trustedCaFile is null, urlResolver);
    }

    private void ValidateFlags(string flagPrefix, params string[] flagsNeedingCa)
    {
        // A blank list is a mistake even while no port has TLS.
        foreach (string name in flagsNeedingCa.Where(static name => name.Contains("allowed", StringComparison.Ordinal)))
            _flags.GetAllowList(name);
        if (SecureListenUrls(flagPrefix) is not [var firstUrl, ..])
            return;
        if (CertificateFiles(flagPrefix) is null && !_flags.GetBool($"{flagPrefix}auto-tls"))
            throw new SettingsException($"cannot listen on TLS for {new Uri(firstUrl).Authority}: KeyFile and CertFile are not presented");
        // Fail if there is no CA. Otherwise the server would admit every client although it was configured to verify them.
        if (TrustedCaFile(flagPrefix) is null && flagsNeedingCa.FirstOrDefault(IsEnabled) is { } flag)
            throw new SettingsException($"--{flag} needs --{flagPrefix}trusted-ca-file, with the CA certificates to verify against");
    }

    private IEnumerable<(string, string)> FindIgnoredRestrictions(string listenUrlsFlag, string[] restrictionFlags) =>
        from url in _flags.GetUrls(listenUrlsFlag).Where(url => !EtcdUrlParser.IsSecure(url))
        from flag in restrictionFlags.Where(IsEnabled)
        select ($"--{flag}", $"{url} has no TLS, so no certificate is checked there");

    private bool IsEnabled(string flag) =>
        FlagTable.FlagsByName[flag].Kind == FlagKind.Switch ? _flags.GetBool(flag) : _flags.GetText(flag).Length > 0;

    private string[] SecureListenUrls(string flagPrefix)
    {
        string[] flags = flagPrefix == PeerFlagPrefix
            ? ["listen-peer-urls"]
            : ["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"];
        return [.. flags.SelectMany(_flags.GetUrls).Where(EtcdUrlParser.IsSecure)];
    }

    private string? TrustedCaFile(string flagPrefix) => _flags.GetTextOrNull($"{flagPrefix}trusted-ca-file");

    private (string Certificate, string Key)? CertificateFiles(string prefix) =>
        _flags.GetTextOrNull($"{prefix}cert-file") is { } certificateFile && _flags.GetTextOrNull($"{prefix}key-file") is { } keyFile
            ? (certificateFile, keyFile)
            : null;

    private (string Certificate, string Key) GetOrCreateSelfSignedFiles(string flagPrefix, string folder) => SelfSignedCertificateFiles.GetOrCreate(
        Path.Combine(_dataDirectory, "fixtures", folder),
        flagPrefix == PeerFlagPrefix ? _flags.GetUrls("listen-peer-urls") : SecureListenUrls(flagPrefix),
        _flags.GetNumber("self-signed-cert-validity"));

    private sealed record PeerCertificateSource(
        PemCertificateSource ListeningSource, PemCertificateSource DialingSource, TlsPolicy Policy, bool TrustsAnybody, PeerUrlResolver UrlResolver)
            : ICertificateSource
    {
        public TransportCertificates Current() => ListeningSource.Current();

        public TransportCertificates CurrentForDialing() => DialingSource.Current();

        public bool RequiresTlsTo(EndPoint address) => UrlResolver.RequiresTlsToDial(address);

        public bool RequiresTlsAt(EndPoint listener) => UrlResolver.RequiresTlsOnListener(listener);
    }
}
