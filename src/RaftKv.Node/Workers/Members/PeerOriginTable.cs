using RaftKv.Node.Start;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Tracks, for all groups of a host, which peers respond to a <see cref="SplitBrainNotice"/>. Thread-safe.</summary>
internal sealed class PeerOriginTable(OriginMarkers origins)
{
    // Bounds the memory that a sender with many node IDs can use. The oldest handshake is dropped first.
    private const int PeersMax = 4096;

    private readonly Lock _lock = new();
    private readonly OrderedDictionary<NodeId, long?> _digests = [];
    private readonly HashSet<NodeId> _absentPeers = [];

    public long OwnDigest => origins.Digest;

    public void Record(NodeId peer, long? digest)
    {
        lock (_lock)
        {
            _absentPeers.Remove(peer);
            _digests.Remove(peer);
            if (_digests.Count == PeersMax)
                _digests.RemoveAt(0);
            _digests.Add(peer, digest);
        }
    }

    public SplitBrainCheckSupport SupportOf(NodeId peer)
    {
        lock (_lock)
        {
            return !_digests.TryGetValue(peer, out long? digest) ? SplitBrainCheckSupport.Unknown
                : digest is null ? SplitBrainCheckSupport.None
                : digest == OwnDigest ? SplitBrainCheckSupport.SameOrigins : SplitBrainCheckSupport.OtherOrigins;
        }
    }

    /// <summary>Whether a peer has refused a connection, or a group has waited for it in vain, since its last statement.</summary>
    public bool IsAbsent(NodeId peer)
    {
        lock (_lock)
            return _absentPeers.Contains(peer);
    }

    public void SetAbsent(NodeId peer, bool isAbsent)
    {
        lock (_lock)
            _ = isAbsent ? _absentPeers.Add(peer) : _absentPeers.Remove(peer);
    }
}
