using System.Net;

namespace RaftKv.Cli.Settings;

/// <summary>Parses etcd's URL lists. Each URL has only a scheme, a host and a port.</summary>
internal static class EtcdUrlParser
{
    private static readonly string[] Schemes = ["http", "https", "unix", "unixs"];

    /// <summary>Validates a list. Returns the error message in etcd's wording, or null.</summary>
    public static string? FindUrlListError(string text)
    {
        foreach (string url in SplitIntoSortedUrls(text))
        {
            if (!Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) || !Schemes.Contains(uri.Scheme))
                return $"URL scheme must be http, https, unix, or unixs: {url}";
            if (uri.Scheme is "unix" or "unixs")
                continue;
            string authority = url[(uri.Scheme.Length + 3)..].TrimEnd('/');
            if (authority.Contains('/', StringComparison.Ordinal))
                return $"URL must not contain a path: {url}";
            int colonIndex = authority.LastIndexOf(':');
            if (colonIndex < 0 || authority.EndsWith(']') || !ushort.TryParse(authority[(colonIndex + 1)..], out _))
                return $"URL address does not have the form \"host:port\": {url}";
        }
        return null;
    }

    /// <summary>Splits a list into distinct URLs, sorted as in etcd.</summary>
    public static string[] SplitIntoSortedUrls(string text) =>
        [.. text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(url => url.TrimEnd('/')).Distinct().Order(StringComparer.Ordinal)];

    public static bool IsSecure(string url) =>
        url.StartsWith("https", StringComparison.Ordinal) || url.StartsWith("unixs", StringComparison.Ordinal);

    /// <summary>Returns the address to bind for a URL. The host must be an IP address or localhost.</summary>
    public static IPEndPoint ToListenAddress(string url)
    {
        Uri uri = new(url);
        if (uri.Scheme is "unix" or "unixs")
            throw new SettingsException($"unix sockets are supported only in client URLs; listen on an IP address instead of {url}");
        if (uri.IdnHost == "localhost")
            return new IPEndPoint(IPAddress.Loopback, uri.Port);
        return IPAddress.TryParse(uri.IdnHost, out IPAddress? address)
            ? new IPEndPoint(address, uri.Port)
            : throw new SettingsException($"expected IP in URL for binding ({url})");
    }

    /// <summary>Returns the address to dial for a URL.</summary>
    public static EndPoint ToDialAddress(string url)
    {
        Uri uri = new(url);
        if (uri.IdnHost == "localhost")
            return new IPEndPoint(IPAddress.Loopback, uri.Port);
        return IPAddress.TryParse(uri.IdnHost, out IPAddress? address)
            ? new IPEndPoint(address, uri.Port)
            : new DnsEndPoint(uri.IdnHost, uri.Port);
    }
}
