using System.Net;
using System.Net.Sockets;

namespace RaftKv.Cli.Settings;

/// <summary>Finds all names of an IP address, as etcd does. The platform's reverse lookup returns only the first.</summary>
internal static class ReverseDnsResolver
{
    private const string ResolvConfPath = "/etc/resolv.conf";
    private const int DnsPort = 53;

    // The same limit as in the C library.
    private const int NameServersMax = 3;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(1);

    private static string HostsFilePath =>
        OperatingSystem.IsWindows() ? Path.Combine(Environment.SystemDirectory, @"drivers\etc\hosts") : "/etc/hosts";

    /// <summary>Returns the names without a trailing dot. The enumeration is lazy, so later sources are queried only if needed.</summary>
    public static IEnumerable<string> GetNames(IPAddress address)
    {
        string[] hostsFileNames =
            [.. ReadFieldsOfLines(HostsFilePath).Where(fields => address.Equals(ParseAddressOrNull(fields[0]))).SelectMany(fields => fields[1..])];
        foreach (string name in hostsFileNames)
            yield return name.TrimEnd('.');
        // As in Go's resolver, an entry in the hosts file overrides DNS.
        if (hostsFileNames.Length > 0)
            yield break;
        if (QuerySystemResolver(address) is { } systemResolvedName)
            yield return systemResolvedName.TrimEnd('.');
        IEnumerable<IPAddress> servers = ReadFieldsOfLines(ResolvConfPath).Where(fields => fields[0] == "nameserver").Select(
            fields => ParseAddressOrNull(fields[1]))
            .OfType<IPAddress>().Take(NameServersMax);
        IEnumerable<IReadOnlyList<string>> responses = servers.Select(server => DnsPtrQuery.Resolve(new(server, DnsPort), address, Timeout));
        foreach (string name in responses.FirstOrDefault(names => names.Count > 0) ?? [])
            yield return name;
    }

    // The platform also knows sources other than DNS. It fails for a name that does not resolve back to an address.
    private static string? QuerySystemResolver(IPAddress address)
    {
        try
        {
            return Dns.GetHostEntry(address).HostName;
        }
        catch (SocketException)
        {
            return null;
        }
    }

    private static IPAddress? ParseAddressOrNull(string text) => IPAddress.TryParse(text, out IPAddress? address) ? address : null;

    private static IEnumerable<string[]> ReadFieldsOfLines(string file) => (File.Exists(file) ? File.ReadAllLines(file) : [])
        .Select(line => line.Split('#')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)).Where(fields => fields.Length > 1);
}
