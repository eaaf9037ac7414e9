using System.Globalization;
using System.Net;
using RaftKv.Node;

namespace RaftKv;

/// <summary>Parses an address that a person wrote.</summary>
/// <remarks>
/// <see cref="MemberEndPoint.TryParse"/> also reads stored addresses, so it stays lenient: it parses <c>7001</c> as the IP address 0.0.27.89,
/// <c>010</c> as 8, and <c>http://a</c> as a host name.
/// </remarks>
internal static class AddressParser
{
    public const string ExpectedFormat = "an address with a port, such as 127.0.0.1:7001 or db1.example:7001";

    /// <summary>Returns null unless the text is <c>host:port</c>.</summary>
    public static EndPoint? Parse(string text)
    {
        text = text.Trim();
        return MemberEndPoint.TryParse(text, out EndPoint? address) && IsValidHost(text[..text.LastIndexOf(':')]) ? address : null;
    }

    /// <summary>Whether the text is a DNS name, an IPv6 address, or an IPv4 address with four decimal parts.</summary>
    public static bool IsValidHost(string host)
    {
        if (host.Contains(':', StringComparison.Ordinal))
            return IPAddress.TryParse(host, out _);
        string[] parts = host.Split('.');
        if (!IPAddress.TryParse(host, out IPAddress? address))
            return Uri.CheckHostName(host) == UriHostNameType.Dns && !host.All(static c => c == '.' || char.IsAsciiDigit(c));
        return parts.Length == 4 && parts.Zip(address.GetAddressBytes())
            .All(static part => byte.TryParse(part.First, NumberStyles.None, CultureInfo.InvariantCulture, out byte value) && value == part.Second);
    }

    /// <summary>Whether another machine could connect to the address: it has a port, and is not <c>0.0.0.0</c> or <c>[::]</c>.</summary>
    public static bool IsConnectable(EndPoint address) => address is IPEndPoint ip
        ? ip.Port > 0 && !ip.Address.Equals(IPAddress.Any) && !ip.Address.Equals(IPAddress.IPv6Any)
        : address is DnsEndPoint { Port: > 0 };
}
