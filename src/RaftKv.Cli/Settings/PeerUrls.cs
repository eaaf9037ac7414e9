using System.Net;
using RaftKv.Etcd;

namespace RaftKv.Cli.Settings;

/// <summary>The URLs of this member and the others. The store knows one address of each, and no scheme. For any thread.</summary>
internal sealed class PeerUrls
{
    private readonly (IPEndPoint Address, bool IsSecure)[] _listeners;

    // What counts for members that are not on record.
    private volatile IReadOnlyList<string>[] _given = [];
    private volatile IReadOnlyList<string>[] _recorded = [];
    private volatile KeyValueStore? _store;

    /// <exception cref="SettingsException">There is nowhere to listen.</exception>
    public PeerUrls(FlagValues values)
    {
        _listeners = [.. values.Urls("listen-peer-urls").Select(url => (UrlList.ToListen(url), UrlList.IsSecure(url)))];
        IPEndPoint[] all = [.. _listeners.Select(listener => listener.Address).Distinct()];
        Listen =
        [
            .. all.Where(place => !all.Any(other => Covers(other, place) && !Covers(place, other)))
                .OrderBy(place => IPAddress.IsLoopback(place.Address)),
        ];
        if (Listen.Count == 0)
            throw new SettingsException("--listen-peer-urls is empty; give an address, or remove the flag");
    }

    /// <summary>Where this member listens; first where other machines can reach it.</summary>
    public IReadOnlyList<IPEndPoint> Listen { get; }

    /// <summary>Goes by the URLs of these members as long as there is nothing on record about them.</summary>
    public void Assume(IEnumerable<EtcdMember> members) => _given = [.. _given, .. members.Select(member => member.PeerUrls)];

    /// <summary>Goes by what a store has on record, which <c>member update</c> changes.</summary>
    public void Follow(KeyValueStore store) => _store = store;

    /// <summary>All addresses of the member that has this one.</summary>
    public IEnumerable<EndPoint> AlternativesTo(EndPoint address) => UrlsOf(address).Select(PeerUrl.Address).OfType<EndPoint>();

    /// <summary>By the URL's scheme. An address that no member is known to have is dialed the way this member listens.</summary>
    public bool RequiresTlsTo(EndPoint address) => UrlsOf(address).Where(url => address.Equals(PeerUrl.Address(url))).ToArray() is [_, ..] urls
        ? urls.Any(UrlList.IsSecure)
        : _listeners.All(listener => listener.IsSecure);

    /// <summary>Whether a socket of this member serves only URLs with https.</summary>
    public bool RequiresTlsAt(EndPoint socket) => _listeners.Any(listener => listener.IsSecure)
        && !_listeners.Any(listener => !listener.IsSecure && socket is IPEndPoint place && Covers(listener.Address, place));

    // "Any address" is that of both families.
    private static bool Covers(IPEndPoint wide, IPEndPoint place) => wide.Port == place.Port
        && (wide.Address.Equals(place.Address) || wide.Address.Equals(IPAddress.Any) || wide.Address.Equals(IPAddress.IPv6Any));

    private IReadOnlyList<string> UrlsOf(EndPoint address) =>
        Recorded().Concat(_given).FirstOrDefault(urls => urls.Any(url => address.Equals(PeerUrl.Address(url)))) ?? [];

    private IReadOnlyList<string>[] Recorded()
    {
        try
        {
            // Read from this member's own state, on a thread of the transport.
            if (_store is { } store)
                _recorded = [.. store.ListEtcdMembersAsync().GetAwaiter().GetResult().Select(member => member.PeerUrls)];
        }
        catch (Exception e) when (e is RaftKvException or ObjectDisposedException)
        {
            // The store is being repaired or has ended. What it last said holds, for the repair needs the others.
        }
        return _recorded;
    }
}
