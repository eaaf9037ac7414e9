using RaftKv.Node.Start;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Tracks, for all groups of a host, which peers respond to a <see cref="SplitBrainNotice"/>. Thread-safe.</summary>
internal sealed class PeerOriginTable(OriginMarkers origins)
{
    // Bounds the memory that a sender with many node IDs can use. The oldest handshake is dropped first.
    private const int PeersMax = 4096;

    private readonly Lock _lock = new();
    private readonly OrderedDictionary<NodeId, MemberIdentityInfo?> _statements = [];
    private readonly HashSet<NodeId> _absentPeers = [];

    public long OwnDigest => origins.Digest;

    public void Record(NodeId peer, MemberIdentityInfo? statement)
    {
        lock (_lock)
        {
            _absentPeers.Remove(peer);
            if (statement?.IsOlderThan(_statements.GetValueOrDefault(peer)) == true)
                return;
            _statements.Remove(peer);
            if (_statements.Count == PeersMax)
                _statements.RemoveAt(0);
            _statements.Add(peer, statement);
        }
    }

    public SplitBrainCheckSupport SupportOf(NodeId peer)
    {
        lock (_lock)
        {
            return !_statements.TryGetValue(peer, out MemberIdentityInfo? statement) ? SplitBrainCheckSupport.Unknown
                : statement is null or { IsFromUnsupportedRelease: true } ? SplitBrainCheckSupport.None
                : statement.OriginsDigest == OwnDigest ? SplitBrainCheckSupport.SameOrigins : SplitBrainCheckSupport.OtherOrigins;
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
