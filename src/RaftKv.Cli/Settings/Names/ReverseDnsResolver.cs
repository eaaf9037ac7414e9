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
        string[] hostsFileNames = [.. ReadEntries(HostsFilePath).Where(entry => address.Equals(Parse(entry[0]))).SelectMany(entry => entry[1..])];
        foreach (string name in hostsFileNames)
            yield return name.TrimEnd('.');
        // As in Go's resolver, an entry in the hosts file overrides DNS.
        if (hostsFileNames.Length > 0)
            yield break;
        if (QuerySystemResolver(address) is { } platformName)
            yield return platformName.TrimEnd('.');
        IEnumerable<IPAddress> servers = ReadEntries(ResolvConfPath).Where(entry => entry[0] == "nameserver").Select(entry => Parse(entry[1]))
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

    private static IPAddress? Parse(string text) => IPAddress.TryParse(text, out IPAddress? address) ? address : null;

    private static IEnumerable<string[]> ReadEntries(string file) => (File.Exists(file) ? File.ReadAllLines(file) : [])
        .Select(line => line.Split('#')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)).Where(entry => entry.Length > 1);
}
