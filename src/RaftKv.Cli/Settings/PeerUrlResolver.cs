using System.Net;
using RaftKv.Etcd;

namespace RaftKv.Cli.Settings;

/// <summary>The peer URLs of all members. The store itself knows only one address per member, and no scheme. Thread-safe.</summary>
internal sealed class PeerUrlResolver
{
    private readonly (IPEndPoint Address, bool IsSecure)[] _listeners;

    // The fallback for members that the store has not recorded.
    private volatile IReadOnlyList<string>[] _fallbackUrls = [];
    private volatile IReadOnlyList<string>[] _urlsRecordedInStore = [];
    private volatile KeyValueStore? _store;

    /// <exception cref="SettingsException"><c>--listen-peer-urls</c> is empty.</exception>
    public PeerUrlResolver(FlagValues flags)
    {
        _listeners = [.. flags.GetUrls("listen-peer-urls").Select(url => (EtcdUrlParser.ToListenAddress(url), EtcdUrlParser.IsSecure(url)))];
        IPEndPoint[] distinctAddresses = [.. _listeners.Select(listener => listener.Address).Distinct()];
        ListenAddresses =
        [
            .. distinctAddresses.Where(
                endPoint => !distinctAddresses.Any(other => BoundAddressCovers(other, endPoint) && !BoundAddressCovers(endPoint, other)))
                .OrderBy(endPoint => IPAddress.IsLoopback(endPoint.Address)),
        ];
        if (ListenAddresses.Count == 0)
            throw new SettingsException("--listen-peer-urls is empty; give an address, or remove the flag");
    }

    /// <summary>The addresses that this member listens on, with loopback addresses last.</summary>
    public IReadOnlyList<IPEndPoint> ListenAddresses { get; }

    /// <summary>Adds the URLs to use for members that the store has not recorded.</summary>
    public void AddFallbackUrls(IEnumerable<EtcdMember> members) => _fallbackUrls = [.. _fallbackUrls, .. members.Select(member => member.PeerUrls)];

    /// <summary>Starts using the URLs recorded in a store, which <c>member update</c> can change.</summary>
    public void UseUrlsFromStore(KeyValueStore store) => _store = store;

    /// <summary>Returns all addresses of the member that has the given address.</summary>
    public IEnumerable<EndPoint> AddressesOfSameMember(EndPoint address) => UrlsOfMemberAt(address).Select(PeerUrl.Address).OfType<EndPoint>();

    /// <summary>
    /// Whether to dial an address with TLS, based on its URL's scheme. An unknown address uses TLS if all of this member's listeners do.
    /// </summary>
    public bool RequiresTlsToDial(EndPoint address) =>
        UrlsOfMemberAt(address).Where(url => address.Equals(PeerUrl.Address(url))).ToArray() is [_, ..] urls
        ? urls.Any(EtcdUrlParser.IsSecure)
        : _listeners.All(listener => listener.IsSecure);

    /// <summary>Whether a listening socket of this member requires TLS, because all URLs that it serves use https.</summary>
    public bool RequiresTlsOnListener(EndPoint localAddress) => _listeners.Any(listener => listener.IsSecure)
        && !_listeners.Any(listener => !listener.IsSecure && localAddress is IPEndPoint endPoint && BoundAddressCovers(listener.Address, endPoint));

    // A wildcard address covers both IPv4 and IPv6.
    private static bool BoundAddressCovers(IPEndPoint boundAddress, IPEndPoint endPoint) => boundAddress.Port == endPoint.Port
        && (boundAddress.Address.Equals(endPoint.Address) || boundAddress.Address.Equals(IPAddress.Any)
            || boundAddress.Address.Equals(IPAddress.IPv6Any));

    private IReadOnlyList<string> UrlsOfMemberAt(EndPoint address) =>
        ReadRecordedUrls().Concat(_fallbackUrls).FirstOrDefault(urls => urls.Any(url => address.Equals(PeerUrl.Address(url)))) ?? [];

    private IReadOnlyList<string>[] ReadRecordedUrls()
    {
        try
        {
            // This runs on a transport thread, and only reads local state.
            if (_store is { } store)
                _urlsRecordedInStore = [.. store.ListEtcdMembersAsync().GetAwaiter().GetResult().Select(member => member.PeerUrls)];
        }
        catch (Exception e) when (e is RaftKvException or ObjectDisposedException)
        {
            // The store is being repaired or has stopped. Keep the last known URLs, because a repair needs to reach the other members.
        }
        return _urlsRecordedInStore;
    }
}
