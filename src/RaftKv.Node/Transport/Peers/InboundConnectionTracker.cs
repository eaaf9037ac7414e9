namespace RaftKv.Node.Transport;

/// <summary>What is known about a peer from the connections on which it sends messages to this member. Thread-safe.</summary>
internal sealed class InboundConnectionTracker
{
    private int _openConnectionCount;
    private volatile bool _peerHasLeaseReads;
    private volatile bool _hasEverConnected;

    public MainConnectionMonitor MainConnection { get; } = new();

    /// <summary>Whether the peer's last connection declared that it has <c>LeaseReads</c> off.</summary>
    public bool PeerHasLeaseReadsOff => _hasEverConnected && !_peerHasLeaseReads;

    /// <summary>
    /// Whether a refused connection to the peer may start an early election. False while the peer can still send, as through a firewall that rejects
    /// only one direction, and if the peer may hold a leader lease.
    /// </summary>
    public bool AllowsEarlyElection => PeerHasLeaseReadsOff && Volatile.Read(ref _openConnectionCount) == 0;

    /// <summary>Called before the first message of a connection is delivered.</summary>
    public void OnOpened(bool hasLeaseReads)
    {
        Interlocked.Increment(ref _openConnectionCount);
        _peerHasLeaseReads = hasLeaseReads;
        _hasEverConnected = true;
    }

    /// <summary>Called after the last message of a connection was delivered.</summary>
    public void OnClosed() => Interlocked.Decrement(ref _openConnectionCount);
}
