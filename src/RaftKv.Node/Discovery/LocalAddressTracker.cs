using System.Net;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Determines the address at which other replicas reach this one. A local guess is used only until another replica has reached this one.
/// </summary>
internal sealed class LocalAddressTracker(PeerFinderOptions options)
{
    private readonly SortedSet<string> _reachedAddresses = new(StringComparer.Ordinal);
    private string _guess = options.Address;
    private string _confirmed = options.IsAddressConfigured ? options.Address : "";
    private string _translated = "";

    /// <summary>The address that reports advertise. If empty, the local address of each connection is used.</summary>
    public string Advertised => _translated.Length > 0 ? _translated : options.Address;

    /// <summary>The address at which another replica has reached this one, or the configured address. Empty while there is neither.</summary>
    public string Confirmed => _translated.Length > 0 ? _translated : _confirmed;

    /// <summary>The best address that is known.</summary>
    public string Best => Confirmed.Length > 0 ? Confirmed : _guess;

    /// <summary>
    /// Records a connection's local address. If the replica has probed itself, that may be a loopback or bridge address, so it is only a fallback.
    /// </summary>
    public void RecordLocalAddress(string local, bool isToSelf)
    {
        if (_guess.Length == 0 || !isToSelf)
            _guess = local;
    }

    /// <summary>Another replica's probe has arrived at a local address.</summary>
    public void OnProbeReceived(ProbeRoute? route, string local)
    {
        RecordLocalAddress(local, isToSelf: false);
        if (options.IsAddressConfigured)
            return;
        if (route is { Dialed.Length: > 0 } && route.TranslatedRun == options.RunId)
            _translated = route.Dialed;

        // Only a new address replaces the last one, so that a machine with several addresses does not flap between them.
        bool isDirect = route is null || route.Dialed == local;
        if (isDirect && (_confirmed.Length == 0 || !IsLoopback(local)) && _reachedAddresses.Count < PeerContacts.CountMax
            && _reachedAddresses.Add(local))
            _confirmed = local;
    }

    /// <summary>Called when another process has responded at an address, which is therefore not this replica's.</summary>
    public void Invalidate(string address)
    {
        if (address == _translated)
            _translated = "";
    }

    private static bool IsLoopback(string address) => IPEndPoint.TryParse(address, out IPEndPoint? parsed) && IPAddress.IsLoopback(parsed.Address);
}
