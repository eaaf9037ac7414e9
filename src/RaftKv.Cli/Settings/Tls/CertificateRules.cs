using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Settings;

/// <summary>etcd's certificate checks beyond the chain of trust: revocation, allowed names, and a match with the peer's address.</summary>
internal sealed class CertificateRules
{
    private readonly string? _revocationsFile;

    /// <param name="revocationsFile">A revocation list in PEM or DER, read for each connection; null for none.</param>
    /// <exception cref="IOException">The revocation list cannot be read.</exception>
    public CertificateRules(string? revocationsFile)
    {
        _revocationsFile = revocationsFile;
        _ = ReadRevocations();
    }

    /// <summary>The allowed names. A caller's certificate must have one of them. An empty list allows any.</summary>
    public string[] CommonNames { get; init; } = [];

    /// <inheritdoc cref="CommonNames"/>
    public string[] Hosts { get; init; } = [];

    /// <summary>Whether a certificate that names hosts must name the one that was dialed.</summary>
    public bool ChecksDialed { get; init; }

    /// <summary>Whether a certificate that names hosts must name the one from which a connection comes.</summary>
    public bool ChecksCallers { get; init; }

    /// <inheritdoc cref="TlsPolicy.Refuses"/>
    public string? Refusal(TlsPeer peer)
    {
        try
        {
            return Revoked(peer) ?? (peer.WasDialed ? null : NotAllowed(peer.Certificates[0])) ?? Misplaced(peer);
        }
        catch (Exception e) when (e is IOException or CryptographicException or ArgumentException)
        {
            return $"its certificate cannot be checked: {e.Message}";
        }
    }

    /// <inheritdoc cref="TlsPolicy.FindRevoked"/>
    /// <exception cref="IOException">The revocation list cannot be read.</exception>
    public string[] FindRevoked(IEnumerable<string> serials) =>
        // RemoveEntry is .NET's only way to test for an entry.
        ReadRevocations() is { } list ? [.. serials.Where(serial => list.RemoveEntry(Convert.FromHexString(serial)))] : [];

    private CertificateRevocationListBuilder? ReadRevocations()
    {
        if (_revocationsFile is null)
            return null;
        try
        {
            byte[] list = File.ReadAllBytes(SecretFile.Require("The certificate revocation list", _revocationsFile));
            return list.AsSpan().IndexOf("-----BEGIN"u8) is >= 0 and var at
                ? CertificateRevocationListBuilder.LoadPem(Encoding.ASCII.GetString(list.AsSpan(at)), out _)
                : CertificateRevocationListBuilder.Load(list, out _);
        }
        catch (Exception e) when (e is CryptographicException or UnauthorizedAccessException)
        {
            throw new IOException($"{_revocationsFile} cannot be read as a certificate revocation list: {e.Message}", e);
        }
    }

    // The root is skipped, because a CA's list covers only the certificates that it issued.
    private string? Revoked(TlsPeer peer) =>
        FindRevoked(peer.Certificates.Take(Math.Max(1, peer.Certificates.Count - 1)).Select(shown => shown.SerialNumber)) is [var serial, ..]
            ? $"certificate serial {serial} revoked"
            : null;

    private string? NotAllowed(X509Certificate2 shown)
    {
        const string CommonName = "2.5.4.3";
        string? name = shown.SubjectName.EnumerateRelativeDistinguishedNames()
            .FirstOrDefault(part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonName)?.GetSingleElementValue();
        if (CommonNames.Length > 0 && !CommonNames.Contains(name))
            return $"its certificate has the common name '{name}', not {string.Join(" or ", CommonNames)}";
        return Hosts.Length > 0 && !Hosts.Any(host => Names(shown, host)) ? $"its certificate is not for {string.Join(" or ", Hosts)}" : null;
    }

    private string? Misplaced(TlsPeer peer)
    {
        X509Certificate2 shown = peer.Certificates[0];
        if (!(peer.WasDialed ? ChecksDialed : ChecksCallers)
            || shown.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault() is not { } names)
        {
            return null;
        }
        string[] hosts = [.. names.EnumerateDnsNames()];
        string[] all = [.. hosts, .. names.EnumerateIPAddresses().Select(address => address.ToString())];
        bool fits = all.Length == 0 || peer.Address switch
        {
            DnsEndPoint named => Names(shown, named.Host),
            IPEndPoint { Address: var address } => IsAt(shown, hosts, address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address),
            _ => false,
        };
        string place = (peer.Address as DnsEndPoint)?.Host ?? $"{(peer.Address as IPEndPoint)?.Address}";
        return fits ? null : $"its certificate is for {string.Join(", ", all)}, not for {place}";
    }

    // The reverse lookup comes last. It is the only way to match a wildcard name.
    private static bool IsAt(X509Certificate2 shown, string[] hosts, IPAddress address) =>
        Names(shown, address.ToString())
        || hosts.Any(host => !host.StartsWith('*') && DnsSays(() => Dns.GetHostAddresses(host).Contains(address)))
        || (hosts.Length > 0 && ReverseNames.Of(address).Any(name => hosts.Any(host => Covers(host, name))));

    // As in etcd, a wildcard covers any number of labels here: *.etcd.svc covers etcd-0.peers.etcd.svc.
    private static bool Covers(string host, string name) => host.StartsWith("*.", StringComparison.Ordinal)
        ? name.EndsWith(host[1..], StringComparison.OrdinalIgnoreCase)
        : name.Equals(host, StringComparison.OrdinalIgnoreCase);

    private static bool Names(X509Certificate2 shown, string host) => shown.MatchesHostname(host, allowWildcards: true, allowCommonName: false);

    private static bool DnsSays(Func<bool> question)
    {
        try
        {
            return question();
        }
        catch (SocketException)
        {
            // Certificates often contain names that resolve only in some networks.
            return false;
        }
    }
}
