using System.Net;

namespace RaftKv.Etcd;

/// <summary>Parses peer URLs in etcd's format.</summary>
public static class PeerUrl
{
    /// <summary>Returns the address of a URL such as <c>http://10.0.0.1:2380</c>.</summary>
    /// <returns>The address, or null if the URL is invalid. A valid URL has the scheme http or https, a host, a port and no path.</returns>
    public static EndPoint? Address(string url)
    {
        if (!Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) || parsed.Scheme is not ("http" or "https")
            || parsed.PathAndQuery.Length > 1 || parsed.Host.Length == 0 || !url.TrimEnd('/').EndsWith($":{parsed.Port}", StringComparison.Ordinal))
        {
            return null;
        }
        if (parsed.IdnHost == "localhost")
            return new IPEndPoint(IPAddress.Loopback, parsed.Port);
        return IPAddress.TryParse(parsed.IdnHost, out IPAddress? address)
            ? new IPEndPoint(address, parsed.Port)
            : new DnsEndPoint(parsed.IdnHost, parsed.Port);
    }
}
