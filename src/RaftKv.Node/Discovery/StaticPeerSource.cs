using System.Net;

namespace RaftKv.Node.Discovery;

/// <summary>The addresses and names that the setting <c>Peers</c> lists.</summary>
internal sealed class StaticPeerSource(IReadOnlyList<EndPoint> entries) : IPeerSource
{
    public IReadOnlyList<EndPoint> Entries => entries;

    /// <summary>Whether all entries are loopback addresses.</summary>
    public bool AreAllLoopback => entries.All(static entry => AsLoopback(entry) is not null);

    /// <summary>Parses a list that is separated by commas or semicolons. Returns null if it is invalid.</summary>
    public static StaticPeerSource? Parse(string text)
    {
        List<EndPoint> entries = [];
        foreach (string entry in text.Split([',', ';'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            EndPoint? address = AddressParser.Parse(entry);
            bool isValidAddress = address is not null && MemberEndPoint.IsValid(address) && address switch
            {
                // Without brackets the end of an IPv6 address would be taken for the port.
                IPEndPoint ip => ip.Port > 0 && !IsWildcard(ip.Address) && (entry[0] == '[' || entry.Count(static c => c == ':') == 1),
                DnsEndPoint dnsEndPoint => dnsEndPoint.Port > 0,
                _ => false,
            };
            if (!isValidAddress)
                return null;
            entries.Add(address!);
        }

        return entries.Count == 0 ? null : new StaticPeerSource(entries);
    }

    public static bool IsWildcard(IPAddress address) => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);

    /// <summary>
    /// Returns the candidate listen addresses for a node that has none configured. The node uses the first free one, so replicas on one machine need
    /// no individual settings.
    /// </summary>
    /// <param name="wildcard">The wildcard address.</param>
    public IEnumerable<IPEndPoint> ListenCandidates(IPAddress wildcard) => (AreAllLoopback
        ? entries.Select(static entry => AsLoopback(entry)!)
        : entries.Select(entry => new IPEndPoint(wildcard, entry is IPEndPoint ip ? ip.Port : ((DnsEndPoint)entry).Port))).Distinct();

    public Task<IReadOnlyList<EndPoint>> FindAsync(CancellationToken cancellationToken) => Task.FromResult(entries);

    private static IPEndPoint? AsLoopback(EndPoint entry) => entry switch
    {
        IPEndPoint ip when IPAddress.IsLoopback(ip.Address) => ip,
        DnsEndPoint dnsEndPoint when dnsEndPoint.Host.Equals("localhost", StringComparison.OrdinalIgnoreCase) =>
            new IPEndPoint(IPAddress.Loopback, dnsEndPoint.Port),
        _ => null,
    };
}
