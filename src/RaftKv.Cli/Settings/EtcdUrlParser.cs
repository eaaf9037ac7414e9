using System.Net;

namespace RaftKv.Cli.Settings;

/// <summary>Parses etcd's URL lists. Each URL has only a scheme, a host and a port.</summary>
internal static class EtcdUrlParser
{
    private static readonly string[] Schemes = ["http", "https", "unix", "unixs"];

    /// <summary>Validates a list. Returns the error message in etcd's wording, or null.</summary>
    public static string? Validate(string text)
    {
        foreach (string url in Split(text))
        {
            if (!Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) || !Schemes.Contains(parsed.Scheme))
                return $"URL scheme must be http, https, unix, or unixs: {url}";
            if (parsed.Scheme is "unix" or "unixs")
                continue;
            string authority = url[(parsed.Scheme.Length + 3)..].TrimEnd('/');
            if (authority.Contains('/', StringComparison.Ordinal))
                return $"URL must not contain a path: {url}";
            int colon = authority.LastIndexOf(':');
            if (colon < 0 || authority.EndsWith(']') || !ushort.TryParse(authority[(colon + 1)..], out _))
                return $"URL address does not have the form \"host:port\": {url}";
        }
        return null;
    }

    /// <summary>Splits a list into distinct URLs, sorted as in etcd.</summary>
    public static string[] Split(string text) =>
        [.. text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(url => url.TrimEnd('/')).Distinct().Order(StringComparer.Ordinal)];

    public static bool IsSecure(string url) =>
        url.StartsWith("https", StringComparison.Ordinal) || url.StartsWith("unixs", StringComparison.Ordinal);

    /// <summary>Returns the address to bind for a URL. The host must be an IP address or localhost.</summary>
    public static IPEndPoint ToListenAddress(string url)
    {
        Uri parsed = new(url);
        if (parsed.Scheme is "unix" or "unixs")
            throw new SettingsException($"unix sockets are supported only for clients; listen on an IP address instead of {url}");
        if (parsed.IdnHost == "localhost")
            return new IPEndPoint(IPAddress.Loopback, parsed.Port);
        return IPAddress.TryParse(parsed.IdnHost, out IPAddress? address)
            ? new IPEndPoint(address, parsed.Port)
            : throw new SettingsException($"expected IP in URL for binding ({url})");
    }

    /// <summary>Returns the address to dial for a URL.</summary>
    public static EndPoint ToDialAddress(string url)
    {
        Uri parsed = new(url);
        if (parsed.IdnHost == "localhost")
            return new IPEndPoint(IPAddress.Loopback, parsed.Port);
        return IPAddress.TryParse(parsed.IdnHost, out IPAddress? address)
            ? new IPEndPoint(address, parsed.Port)
            : new DnsEndPoint(parsed.IdnHost, parsed.Port);
    }
}
