using RaftKv.Node.Discovery;

namespace RaftKv.Node.Workers;

/// <summary>Performs discovery's lookups and probes. No method blocks, or calls its callback before it returns.</summary>
internal interface IDiscoveryNetwork
{
    /// <summary>Looks up the peers. The callback gets their addresses, and why the list may be incomplete (empty if nothing failed).</summary>
    void StartLookup(Action<IReadOnlyList<string>, string> onCompleted);

    /// <summary>Probes an address. The callback gets the response and the connection's local address, or null and the failure.</summary>
    void StartProbe(string address, PeerDiscoveryReport request, Action<PeerDiscoveryReport?, string> onCompleted);

    /// <summary>Releases the threads. A hung lookup is abandoned.</summary>
    void Stop();
}
