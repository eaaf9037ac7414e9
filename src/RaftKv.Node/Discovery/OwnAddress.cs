using System.Net;

namespace RaftKv.Node.Discovery;

/// <summary>Works out where the other replicas reach this one. What it believes about itself counts only until one of them has.</summary>
internal sealed class OwnAddress(PeerFinderOptions options)
{
    private readonly SortedSet<string> _reached = new(StringComparer.Ordinal);
    private string _guess = options.Address;
    private string _confirmed = options.IsAddressConfigured ? options.Address : "";
    private string _translated = "";

    /// <summary>What its reports advertise; empty for its local address on the connection that carries them.</summary>
    public string Advertised => _translated.Length > 0 ? _translated : options.Address;

    /// <summary>Where another replica has reached it, or what was configured; empty while there is no such address.</summary>
    public string Confirmed => _translated.Length > 0 ? _translated : _confirmed;

    /// <summary>The best address that is known.</summary>
    public string Best => Confirmed.Length > 0 ? Confirmed : _guess;

    /// <summary>It has used a local address. One by which it only probed itself may be a loopback address or that of a local bridge.</summary>
    public void Used(string local, bool isToSelf)
    {
        if (_guess.Length == 0 || !isToSelf)
            _guess = local;
    }

    /// <summary>Another replica's probe has arrived at a local address.</summary>
    public void Probed(ProbeRoute? route, string local)
    {
        Used(local, isToSelf: false);
        if (options.IsAddressConfigured)
            return;
        if (route is { Dialed.Length: > 0 } && route.TranslatedRun == options.Run)
            _translated = route.Dialed;

        // Only an address that is new replaces the last one, so that a machine with several does not move back and forth.
        bool isDirect = route is null || route.Dialed == local;
        if (isDirect && (_confirmed.Length == 0 || !IsLoopback(local)) && _reached.Count < Contacts.CountMax && _reached.Add(local))
            _confirmed = local;
    }

    /// <summary>Another process has responded at an address, which therefore is not this one's.</summary>
    public void Refuted(string address)
    {
        if (address == _translated)
            _translated = "";
    }

    private static bool IsLoopback(string address) => IPEndPoint.TryParse(address, out IPEndPoint? parsed) && IPAddress.IsLoopback(parsed.Address);
}
