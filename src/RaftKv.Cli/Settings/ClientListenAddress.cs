using System.Net;
using System.Net.Sockets;

namespace RaftKv.Cli.Settings;

/// <summary>An address at which clients are served.</summary>
/// <param name="Address">A port, or the file of a unix socket.</param>
/// <param name="IsSecure">Whether it uses TLS.</param>
/// <param name="TrafficKind">The kind of traffic that it serves: one of the constants of this record.</param>
internal sealed record ClientListenAddress(EndPoint Address, bool IsSecure, string TrafficKind)
{
    // These are the names in etcd's log.
    public const string GrpcAndHttpTraffic = "grpc+http";
    public const string GrpcTraffic = "grpc";
    public const string HttpTraffic = "http";
    public const string MetricsTraffic = "metrics";

    public static ClientListenAddress[] ListFromFlags(FlagValues flags)
    {
        string[] httpUrls = flags.GetUrls("listen-client-http-urls");
        if (flags.GetUrls("listen-client-urls").Length == 0)
            throw new SettingsException("--listen-client-urls is empty; give an address, or remove the flag");
        ClientListenAddress[] addresses =
        [
            .. flags.GetUrls("listen-client-urls").Select(url => FromUrl(url, httpUrls.Length == 0 ? GrpcAndHttpTraffic : GrpcTraffic)),
            .. httpUrls.Select(url => FromUrl(url, HttpTraffic)),
            .. flags.GetUrls("listen-metrics-urls").Select(url => FromUrl(url, MetricsTraffic)),
        ];
        // Remove duplicates: localhost is the same socket as 127.0.0.1, and 0.0.0.0 the same as [::].
        return [.. addresses.DistinctBy(listener => listener with { Address = ToDualStack(listener.Address) })];
    }

    /// <summary>Maps 0.0.0.0 to the dual-stack address [::]. Other addresses are returned unchanged.</summary>
    public static EndPoint ToDualStack(EndPoint address) =>
        address is IPEndPoint ipEndPoint && ipEndPoint.Address.Equals(IPAddress.Any) ? new IPEndPoint(IPAddress.IPv6Any, ipEndPoint.Port) : address;

    /// <summary>Removes the file of a unix socket that a killed server left behind.</summary>
    public void RemoveStaleSocket()
    {
        if (Address is not UnixDomainSocketEndPoint || new FileInfo(Address.ToString()!) is not { Exists: true, Length: 0 } file)
            return;
        using Socket probe = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            probe.Connect(Address);
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.ConnectionRefused)
        {
            file.Delete();
        }
    }

    private static ClientListenAddress FromUrl(string url, string trafficKind)
    {
        if (url.Split("://", 2) is not [("unix" or "unixs") and var scheme, var path])
            return new ClientListenAddress(EtcdUrlParser.ToListenAddress(url), EtcdUrlParser.IsSecure(url), trafficKind);
        try
        {
            return new ClientListenAddress(new UnixDomainSocketEndPoint(path), scheme == "unixs", trafficKind);
        }
        catch (ArgumentOutOfRangeException)
        {
            throw new SettingsException($"the unix socket path in {url} is empty or too long; the limit is about 100 bytes");
        }
    }
}
