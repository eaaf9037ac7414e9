using System.Net;

namespace RaftKv.Etcd;

/// <summary>Parses peer URLs in etcd's format.</summary>
internal static class PeerUrl
{
    /// <summary>Returns the address of a URL such as <c>http://10.0.0.1:2380</c>.</summary>
    /// <returns>The address, or null if the URL is invalid. A valid URL has the scheme http or https, a host, a port and no path.</returns>
    public static EndPoint? Address(string url)
    {
        if (!Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) || uri.Scheme is not ("http" or "https")
            || uri.PathAndQuery.Length > 1 || uri.Host.Length == 0 || !url.TrimEnd('/').EndsWith($":{uri.Port}", StringComparison.Ordinal))
        {
            return null;
        }
        if (uri.IdnHost == "localhost")
            return new IPEndPoint(IPAddress.Loopback, uri.Port);
        return IPAddress.TryParse(uri.IdnHost, out IPAddress? address)
            ? new IPEndPoint(address, uri.Port)
            : new DnsEndPoint(uri.IdnHost, uri.Port);
    }
}
