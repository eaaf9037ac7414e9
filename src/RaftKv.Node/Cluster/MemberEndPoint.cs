using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node;

/// <summary>Formats and parses member addresses, such as <c>10.0.0.1:7000</c>, <c>[::1]:7000</c> and <c>db1.example:7000</c>.</summary>
public static class MemberEndPoint
{
    private static readonly char[] Separators = [',', ';'];

    /// <summary>Formats an address.</summary>
    /// <exception cref="ArgumentException">The address is not a valid <see cref="IPEndPoint"/> or <see cref="DnsEndPoint"/>.</exception>
    public static string Format(EndPoint address) =>
        IsValid(address) ? ToText(address) : throw new ArgumentException($"'{address}' is not a valid member address.", nameof(address));

    internal static bool IsValid(EndPoint address) => address is IPEndPoint or DnsEndPoint && MemberAddress.IsValid(ToText(address));

    /// <summary>Parses an address. Returns false if the text is not a valid address.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out EndPoint? address)
    {
        ArgumentNullException.ThrowIfNull(text);
        address = null;
        int colonIndex = text.LastIndexOf(':');
        if (colonIndex < 1 || !ushort.TryParse(text.AsSpan(colonIndex + 1), NumberStyles.None, CultureInfo.InvariantCulture, out ushort port))
            return false;
        ReadOnlySpan<char> host = text.AsSpan(0, colonIndex);
        if (host is ['[', .., ']'])
            host = host[1..^1];
        if (host.IsEmpty)
            return false;
        address = IPAddress.TryParse(host, out IPAddress? ip) ? new IPEndPoint(ip, port) : new DnsEndPoint(host.ToString(), port);
        return true;
    }

    /// <summary>
    /// Parses a list of members that are separated by commas or semicolons: <c>1=db1.example:7001,2=db2.example:7001,3=10.0.0.3:7001</c>. Spaces
    /// between members are ignored.
    /// </summary>
    /// <returns>The members, for <see cref="RaftNodeOptions.Members"/>. Empty if the text is empty.</returns>
    /// <exception cref="FormatException">The text is invalid. The message includes the invalid part.</exception>
    public static IReadOnlyDictionary<NodeId, EndPoint> ParseMembers(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        Dictionary<NodeId, EndPoint> members = [];
        foreach (string member in text.Split(Separators, StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            string[] parts = member.Split('=', 2, StringSplitOptions.TrimEntries);
            if (parts is not [var idText, var addressText] || AddressParser.Parse(addressText) is not { } address
                || !long.TryParse(idText, NumberStyles.None, CultureInfo.InvariantCulture, out long id) || id < 1)
            {
                throw new FormatException($"'{member}' is not a valid member. Give its ID and its address, such as 1=127.0.0.1:7001.");
            }
            if (!members.TryAdd(new NodeId(id), address))
                throw new FormatException($"Member {id} is listed twice.");
        }
        return members;
    }

    /// <summary>Formats any address as users write it. .NET's own ToString prefixes a host name with its address family.</summary>
    internal static string ToText(EndPoint address) =>
        address is DnsEndPoint dnsEndPoint ? string.Create(CultureInfo.InvariantCulture, $"{dnsEndPoint.Host}:{dnsEndPoint.Port}") : $"{address}";
}
