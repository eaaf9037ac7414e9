using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Settings;

/// <summary>etcd's certificate checks beyond the chain of trust: revocation, allowed names, and a match with the peer's address.</summary>
internal sealed class EtcdCertificateValidator
{
    private readonly string? _revocationsFile;

    /// <param name="revocationsFile">Revocation lists in PEM, or one in DER, read for each connection; null for none.</param>
    /// <exception cref="IOException">The revocation list cannot be read.</exception>
    public EtcdCertificateValidator(string? revocationsFile)
    {
        _revocationsFile = revocationsFile;
        _ = ReadRevocations();
    }

    /// <summary>The allowed names. A caller's certificate must have one of them. An empty list allows any.</summary>
    public string[] AllowedCommonNames { get; init; } = [];

    /// <inheritdoc cref="AllowedCommonNames"/>
    public string[] AllowedHosts { get; init; } = [];

    /// <summary>Whether a server's certificate, if it lists hosts, must include the host that was dialed.</summary>
    public bool VerifiesServerHost { get; init; }

    /// <summary>Whether a caller's certificate, if it lists hosts, must include the host that the connection comes from.</summary>
    public bool VerifiesClientHost { get; init; }

    /// <inheritdoc cref="TlsPolicy.Refuses"/>
    public string? GetRejectionReason(TlsPeer peer)
    {
        try
        {
            return FindRevocationError(peer)
                ?? (peer.WasDialed ? null : FindDisallowedNameError(peer.Certificates[0])) ?? FindAddressMismatchError(peer);
        }
        catch (Exception e) when (e is IOException or CryptographicException or ArgumentException)
        {
            return $"its certificate cannot be checked: {e.Message}";
        }
    }

    /// <inheritdoc cref="TlsPolicy.RefusesForeignIdentity"/>
    /// <remarks>The issuer of such a certificate also signs for other workloads, so the allowed names apply in both directions.</remarks>
    public string? FindForeignIdentityError(X509Certificate2 certificate)
    {
        const string Rule = "so --peer-cert-allowed-cn or --peer-cert-allowed-hostname must allow it";
        if (AllowedCommonNames.Length + AllowedHosts.Length == 0)
            return $"{Rule}, but neither is set";
        try
        {
            return FindDisallowedNameError(certificate) is { } error ? $"{Rule}, but {error}" : null;
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            return $"{Rule}, but it cannot be checked: {e.Message}";
        }
    }

    /// <inheritdoc cref="TlsPolicy.FindRevoked"/>
    /// <remarks>As in etcd, the first list applies to the certificates of any issuer. etcd ignores further lists.</remarks>
    /// <exception cref="IOException">The revocation list cannot be read.</exception>
    public RevocableCertificate[] FindRevoked(IEnumerable<RevocableCertificate> certificates)
    {
        IReadOnlyList<RevocationList> lists = ReadRevocations();
        return [.. certificates.Where(one => lists.Any(list => list.HasSerialNumberOf(one) && (list == lists[0] || list.HasIssuerOf(one))))];
    }

    private IReadOnlyList<RevocationList> ReadRevocations()
    {
        if (_revocationsFile is null)
            return [];
        try
        {
            return RevocationList.ReadAll(File.ReadAllBytes(SecretFileValidator.RequireExists("The certificate revocation list", _revocationsFile)));
        }
        catch (Exception e) when (e is CryptographicException or UnauthorizedAccessException)
        {
            throw new IOException($"{_revocationsFile} cannot be read as a certificate revocation list: {e.Message}", e);
        }
    }

    private string? FindRevocationError(TlsPeer peer) => FindRevoked(RevocableCertificate.ListChain(peer.Certificates)) is [var revoked, ..]
        ? $"certificate serial {revoked.SerialNumber} revoked"
        : null;

    private string? FindDisallowedNameError(X509Certificate2 certificate)
    {
        string? name = CommonNameReader.Read(certificate);
        if (AllowedCommonNames.Length > 0 && !AllowedCommonNames.Contains(name))
        {
            string allowedNames = string.Join(" or ", AllowedCommonNames);
            return name is null
                ? $"its certificate has no common name, but needs {allowedNames}"
                : $"its certificate has the common name '{name}', not {allowedNames}";
        }
        return AllowedHosts.Length > 0 && !AllowedHosts.Any(host => MatchesHost(certificate, host))
            ? $"its certificate is not for {string.Join(" or ", AllowedHosts)}"
            : null;
    }

    private string? FindAddressMismatchError(TlsPeer peer)
    {
        X509Certificate2 certificate = peer.Certificates[0];
        if (!(peer.WasDialed ? VerifiesServerHost : VerifiesClientHost)
            || certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault() is not { } alternativeNames)
        {
            return null;
        }
        string[] hosts = [.. alternativeNames.EnumerateDnsNames()];
        string[] hostsAndAddresses = [.. hosts, .. alternativeNames.EnumerateIPAddresses().Select(address => address.ToString())];
        bool matchesPeerAddress = hostsAndAddresses.Length == 0 || peer.Address switch
        {
            DnsEndPoint dnsEndPoint => MatchesHost(certificate, dnsEndPoint.Host),
            IPEndPoint { Address: var address } => MatchesAddress(certificate, hosts, address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address),
            _ => false,
        };
        string peerHost = (peer.Address as DnsEndPoint)?.Host ?? $"{(peer.Address as IPEndPoint)?.Address}";
        return matchesPeerAddress ? null : $"its certificate is for {string.Join(", ", hostsAndAddresses)}, not for {peerHost}";
    }

    // The reverse lookup comes last. It is the only way to match a wildcard name.
    private static bool MatchesAddress(X509Certificate2 certificate, string[] hosts, IPAddress address) =>
        MatchesHost(certificate, address.ToString())
        || hosts.Any(host => !host.StartsWith('*') && CheckIgnoringDnsErrors(() => Dns.GetHostAddresses(host).Contains(address)))
        || (hosts.Length > 0 && ReverseDnsResolver.GetNames(address).Any(name => hosts.Any(host => MatchesHostPattern(host, name))));

    // As in etcd, a wildcard covers any number of labels here: *.etcd.svc covers etcd-0.peers.etcd.svc.
    private static bool MatchesHostPattern(string pattern, string name) => pattern.StartsWith("*.", StringComparison.Ordinal)
        ? name.EndsWith(pattern[1..], StringComparison.OrdinalIgnoreCase)
        : name.Equals(pattern, StringComparison.OrdinalIgnoreCase);

    // As in etcd, a value that is not a host name, such as *.etcd.svc, matches only the identical name. MatchesHostname would throw.
    private static bool MatchesHost(X509Certificate2 certificate, string host) =>
        IPAddress.TryParse(host, out _) || Uri.CheckHostName(host) == UriHostNameType.Dns
            ? certificate.MatchesHostname(host, allowWildcards: true, allowCommonName: false)
            : certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().SelectMany(names => names.EnumerateDnsNames())
                .Any(name => Ascii.EqualsIgnoreCase(name, host));

    private static bool CheckIgnoringDnsErrors(Func<bool> check)
    {
        try
        {
            return check();
        }
        catch (SocketException)
        {
            // Certificates often contain names that resolve only in some networks.
            return false;
        }
    }
}
