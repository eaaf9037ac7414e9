using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node;

/// <summary>Members' addresses as the configuration carries them: <c>10.0.0.1:7000</c>, <c>[::1]:7000</c> or <c>db1.example:7000</c>.</summary>
public static class MemberEndPoint
{
    private static readonly char[] Separators = [',', ';'];

    /// <summary>The text of an address.</summary>
    /// <exception cref="ArgumentException">
    /// It is neither an <see cref="IPEndPoint"/> nor a <see cref="DnsEndPoint"/>, or has no such text.
    /// </exception>
    public static string Format(EndPoint address) =>
        IsValid(address) ? Text(address) : throw new ArgumentException($"'{address}' is no address of a member.", nameof(address));

    internal static bool IsValid(EndPoint address) => address is IPEndPoint or DnsEndPoint && MemberAddress.IsValid(Text(address));

    /// <summary>Reads a text back; false when it is none.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out EndPoint? address)
    {
        ArgumentNullException.ThrowIfNull(text);
        address = null;
        int colon = text.LastIndexOf(':');
        if (colon < 1 || !ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out ushort port))
            return false;
        ReadOnlySpan<char> host = text.AsSpan(0, colon);
        if (host is ['[', .., ']'])
            host = host[1..^1];
        if (host.IsEmpty)
            return false;
        address = IPAddress.TryParse(host, out IPAddress? ip) ? new IPEndPoint(ip, port) : new DnsEndPoint(host.ToString(), port);
        return true;
    }

    /// <summary>
    /// Reads the members of a cluster from one text: <c>1=db1.example:7001,2=db2.example:7001,3=10.0.0.3:7001</c>. Between members stands a comma or
    /// a semicolon, with spaces or without.
    /// </summary>
    /// <returns>The members, as <see cref="RaftNodeOptions.Members"/> takes them; empty for an empty text.</returns>
    /// <exception cref="FormatException">The text is none; the message says which part.</exception>
    public static IReadOnlyDictionary<NodeId, EndPoint> ParseMembers(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        Dictionary<NodeId, EndPoint> members = [];
        foreach (string member in text.Split(Separators, StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            string[] parts = member.Split('=', 2, StringSplitOptions.TrimEntries);
            if (parts is not [var number, var place] || AddressText.Parse(place) is not { } address
                || !long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out long id) || id < 1)
            {
                throw new FormatException($"'{member}' is no member, which is its number and its address, such as 1=127.0.0.1:7001.");
            }
            if (!members.TryAdd(new NodeId(id), address))
                throw new FormatException($"Member {id} is there twice.");
        }
        return members;
    }

    /// <summary>Any address as people write it: the platform puts a name's family before it.</summary>
    internal static string Text(EndPoint address) =>
        address is DnsEndPoint name ? string.Create(CultureInfo.InvariantCulture, $"{name.Host}:{name.Port}") : $"{address}";
}
