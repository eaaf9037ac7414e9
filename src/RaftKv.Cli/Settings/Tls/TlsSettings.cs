using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Settings;

/// <summary>Translates the TLS flags for client and peer connections.</summary>
internal sealed class TlsSettings
{
    private const string Client = "";
    private const string Peer = "peer-";

    private static readonly string[] ClientRestrictions =
        ["client-cert-auth", "client-crl-file", "client-cert-allowed-hostname", "client-cert-allowed-cn"];

    private static readonly string[] PeerRestrictions =
        ["peer-client-cert-auth", "peer-crl-file", "peer-cert-allowed-hostname", "peer-cert-allowed-cn"];

    private readonly FlagValues _values;
    private readonly string _dataDirectory;
    private readonly TlsAlgorithms _algorithms;

    /// <exception cref="SettingsException">The flags contradict each other.</exception>
    public TlsSettings(FlagValues values, string dataDirectory)
    {
        (_values, _dataDirectory, _algorithms) = (values, dataDirectory, TlsAlgorithms.Read(values));
        Check(Client, ClientRestrictions);
        Check(Peer, PeerRestrictions);
        if (Files(Peer) is not null && values.Path("peer-trusted-ca-file") is null)
            throw new SettingsException("--peer-trusted-ca-file is missing: members need it to verify each other's certificates");
        if (values.Path("peer-client-cert-file") is null != values.Path("peer-client-key-file") is null)
            throw new SettingsException("--peer-client-cert-file and --peer-client-key-file must both be present or both absent");
    }

    /// <summary>Restrictions that do not apply to a listener, because its URL has no TLS.</summary>
    public IEnumerable<(string Name, string Reason)> Unenforced =>
        [.. UnenforcedAt("listen-client-urls", [.. ClientRestrictions, "trusted-ca-file"]), .. UnenforcedAt("listen-peer-urls", PeerRestrictions)];

    /// <summary>The certificates for clients; null when they are served without TLS.</summary>
    public EtcdTls? ForClients()
    {
        if (SecureUrls(Client).Length == 0)
            return null;
        (string certificate, string key) = Files(Client) ?? SelfSigned(Client, "client");
        CertificateRules rules = new(_values.Path("client-crl-file"))
        {
            Hosts = _values.List("client-cert-allowed-hostname"),
            CommonNames = _values.List("client-cert-allowed-cn"),
        };
        // As in etcd, a trusted CA file alone makes client certificates mandatory.
        return new EtcdTls
        {
            CertificateFile = certificate,
            KeyFile = key,
            TrustedRootsFile = Roots(Client),
            Policy = _algorithms.CreatePolicy(rules),
        };
    }

    /// <summary>
    /// The certificates for peer connections, or null if there are none. A member that listens without TLS still uses them to dial members with TLS.
    /// </summary>
    /// <exception cref="RaftKvException">The files cannot be used.</exception>
    public ICertificateSource? ForPeers(PeerUrls urls, ILogger logger)
    {
        // Check that the files exist, because configuration templates often name them even when TLS is off.
        bool canDial = Files(Peer) is var (certificate, key)
            ? File.Exists(certificate) && File.Exists(key) && File.Exists(Roots(Peer))
            : _values.Switch("peer-auto-tls");
        if (SecureUrls(Peer).Length == 0 && !canDial)
            return null;
        string? roots = Roots(Peer);
        PemCertificateSource Source((string Certificate, string Key) pair) =>
            new(pair.Certificate, pair.Key, roots ?? pair.Certificate, null, logger) { AcceptsUnnamed = true };

        CertificateRules rules = new(_values.Path("peer-crl-file"))
        {
            Hosts = _values.List("peer-cert-allowed-hostname"),
            CommonNames = _values.List("peer-cert-allowed-cn"),
            ChecksDialed = roots is not null,
            ChecksCallers = roots is not null
                && !_values.Switch("experimental-peer-skip-client-san-verification") && !_values.Switch("peer-skip-client-san-verification"),
        };
        PemCertificateSource listening = Source(Files(Peer) ?? SelfSigned(Peer, "peer"));
        PemCertificateSource dialing = Files("peer-client-") is { } files ? Source(files) : listening;
        return new PeerCertificates(listening, dialing, _algorithms.CreatePolicy(rules), TrustsAnybody: roots is null, urls);
    }

    private void Check(string side, params string[] flagsNeedingCa)
    {
        if (SecureUrls(side) is not [var first, ..])
            return;
        if (Files(side) is null && !_values.Switch($"{side}auto-tls"))
            throw new SettingsException($"cannot listen on TLS for {new Uri(first).Authority}: KeyFile and CertFile are not presented");
        // Fail if there is no CA. Otherwise the server would admit every client although it was configured to verify them.
        if (Roots(side) is null && flagsNeedingCa.FirstOrDefault(IsEnabled) is { } flag)
            throw new SettingsException($"--{flag} needs --{side}trusted-ca-file, with the CA certificates to verify against");
    }

    private IEnumerable<(string, string)> UnenforcedAt(string listeners, string[] restrictions) =>
        from url in _values.Urls(listeners).Where(url => !UrlList.IsSecure(url))
        from flag in restrictions.Where(IsEnabled)
        select ($"--{flag}", $"{url} has no TLS, so no certificate is checked there");

    private bool IsEnabled(string flag) => FlagTable.All[flag].Kind == FlagKind.Switch ? _values.Switch(flag) : _values.Text(flag).Length > 0;

    private string[] SecureUrls(string side)
    {
        string[] flags = side == Peer ? ["listen-peer-urls"] : ["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"];
        return [.. flags.SelectMany(_values.Urls).Where(UrlList.IsSecure)];
    }

    private string? Roots(string side) => _values.Path($"{side}trusted-ca-file");

    private (string Certificate, string Key)? Files(string prefix) =>
        _values.Path($"{prefix}cert-file") is { } certificate && _values.Path($"{prefix}key-file") is { } key ? (certificate, key) : null;

    private (string Certificate, string Key) SelfSigned(string side, string folder) => SelfSignedCertificate.GetOrCreate(
        Path.Combine(_dataDirectory, "fixtures", folder), side == Peer ? _values.Urls("listen-peer-urls") : SecureUrls(side),
        _values.Number("self-signed-cert-validity"));

    private sealed record PeerCertificates(
        PemCertificateSource Listening, PemCertificateSource Dialing, TlsPolicy Policy, bool TrustsAnybody, PeerUrls Urls) : ICertificateSource
    {
        public TransportCertificates Current() => Listening.Current();

        public TransportCertificates CurrentForDialing() => Dialing.Current();

        public bool RequiresTlsTo(EndPoint address) => Urls.RequiresTlsTo(address);

        public bool RequiresTlsAt(EndPoint listener) => Urls.RequiresTlsAt(listener);
    }
}
