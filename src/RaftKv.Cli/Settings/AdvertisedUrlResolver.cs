using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace RaftKv.Cli.Settings;

/// <summary>
/// Determines a member's advertised URLs. A member that listens on 0.0.0.0 and advertises nothing uses the address of its default route.
/// </summary>
internal static class AdvertisedUrlResolver
{
    public static string[] ForPeers(FlagValues flags) => Resolve(flags, "initial-advertise-peer-urls", "listen-peer-urls");

    public static string[] ForClients(FlagValues flags) => Resolve(flags, "advertise-client-urls", "listen-client-urls");

    private static string[] Resolve(FlagValues flags, string advertiseFlag, string listenFlag) =>
        !flags.IsSet(advertiseFlag) && flags.GetUrls(listenFlag) is [var firstUrl, ..] && new Uri(firstUrl) is { Host: "0.0.0.0" } wildcard
            && FindDefaultRouteAddress() is { } address
            ? [$"http://{address}:{wildcard.Port}"]
            : flags.GetUrls(advertiseFlag);

    private static IPAddress? FindDefaultRouteAddress() => NetworkInterface.GetAllNetworkInterfaces().Select(nic => nic.GetIPProperties())
        .Where(nic => nic.GatewayAddresses.Any(gateway => IsSpecificIPv4Address(gateway.Address)))
        .SelectMany(nic => nic.UnicastAddresses).Select(unicast => unicast.Address).FirstOrDefault(IsSpecificIPv4Address);

    private static bool IsSpecificIPv4Address(IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork && !address.Equals(IPAddress.Any);
}
