using System.Net;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Determines the address at which other replicas reach this one. A local guess is used only until another replica has reached this one.
/// </summary>
internal sealed class LocalAddressTracker(PeerFinderOptions options)
{
    private readonly SortedSet<string> _reachedAddresses = new(StringComparer.Ordinal);
    private string _guessedAddress = options.Address;
    private string _confirmedReachableAddress = options.IsAddressConfigured ? options.Address : "";
    private string _natAddress = "";

    /// <summary>The address that reports advertise. If empty, the local address of each connection is used.</summary>
    public string AdvertisedAddress => _natAddress.Length > 0 ? _natAddress : options.Address;

    /// <summary>The address at which another replica has reached this one, or the configured address. Empty while there is neither.</summary>
    public string ConfirmedReachableAddress => _natAddress.Length > 0 ? _natAddress : _confirmedReachableAddress;

    /// <summary>The best address that is known.</summary>
    public string ConfirmedOrGuessedAddress => ConfirmedReachableAddress.Length > 0 ? ConfirmedReachableAddress : _guessedAddress;

    /// <summary>
    /// Records a connection's local address. If the replica has probed itself, that may be a loopback or bridge address, so it is only a fallback.
    /// </summary>
    public void RecordLocalAddress(string localAddress, bool isConnectionToSelf)
    {
        if (_guessedAddress.Length == 0 || !isConnectionToSelf)
            _guessedAddress = localAddress;
    }

    /// <summary>Another replica's probe has arrived at a local address.</summary>
    public void OnProbeReceived(ProbeDiscoveryInfo? discoveryInfo, string localAddress)
    {
        RecordLocalAddress(localAddress, isConnectionToSelf: false);
        if (options.IsAddressConfigured)
            return;
        if (discoveryInfo is { DialedAddress.Length: > 0 } && discoveryInfo.RunIdBehindNat == options.ProcessRunId)
            _natAddress = discoveryInfo.DialedAddress;

        // Only a new address replaces the last one, so that a machine with several addresses does not flap between them.
        bool isDirect = discoveryInfo is null || discoveryInfo.DialedAddress == localAddress;
        if (isDirect && (_confirmedReachableAddress.Length == 0 || !IsLoopback(localAddress))
            && _reachedAddresses.Count < PeerContactTable.AddressCountMax
            && _reachedAddresses.Add(localAddress))
            _confirmedReachableAddress = localAddress;
    }

    /// <summary>Called when another process has responded at an address, which is therefore not this replica's.</summary>
    public void ForgetForeignAddress(string address)
    {
        if (address == _natAddress)
            _natAddress = "";
    }

    private static bool IsLoopback(string address) =>
        IPEndPoint.TryParse(address, out IPEndPoint? endPoint) && IPAddress.IsLoopback(endPoint.Address);
}
