using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Decides which peers a node connects to, and at which addresses. A voter connects to all members, and a learner to the voters.</summary>
/// <remarks>
/// The configuration can change only with a quorum, so its addresses are only hints. An address at which a member was recently seen takes precedence.
/// An open connection takes precedence over both, so that a copy of a member's directory cannot replace the member. An address that was in the data
/// directory at startup is used only once it is verified, because the directory may be a copy from another deployment.
/// </remarks>
internal sealed class PeerConnectionPlanner(NodeId self, IPeerFinderHost host)
{
    // How long an address at which a node was seen stays valid.
    private const int SeenAddressLifetimeTicks = 50;

    // How long a removed member stays connected. A leader that removes itself needs the acknowledgements, and a removed member should learn of its
    // removal.
    private const int RemovedMemberLingerTicks = 20;

    // Bounds the connections that a sender with many node IDs can cause.
    private const int TemporaryPeersMax = 16;

    private readonly SortedList<NodeId, (string Address, long At)> _seenAddresses = [];

    // Temporary peers, which the configuration does not require, each with the tick at which it expires.
    private readonly SortedList<NodeId, long> _temporaryPeerExpiryTicks = [];
    private readonly SortedList<NodeId, string> _unverifiedAddresses =
        new(host.Status.Configuration.Addresses.ToArray().Where(entry => entry.Node != self).ToDictionary(
            entry => entry.Node, entry => entry.Address));

    // Reused by each update, which usually finds no change.
    private readonly SortedList<NodeId, string> _nextPeerAddresses = [];

    private SortedList<NodeId, string> _peerAddresses = [];
    private (Configuration? Members, bool ConnectsToAll) _requiredPeersCacheKey;
    private NodeId[] _requiredPeers = [];

    /// <summary>The peers that are not contacted, because their recorded addresses are not verified and no others are known.</summary>
    public IEnumerable<KeyValuePair<NodeId, string>> SkippedUnverifiedPeers =>
        _unverifiedAddresses.Count == 0
            ? []
            : _unverifiedAddresses.Where(peer => _requiredPeers.Contains(peer.Key) && !_peerAddresses.ContainsKey(peer.Key));

    /// <summary>The recorded addresses that date from before the start and are not verified.</summary>
    public IReadOnlyCollection<KeyValuePair<NodeId, string>> UnverifiedAddresses => _unverifiedAddresses;

    /// <summary>Whether a member's recorded address dates from before the start and is not verified.</summary>
    public bool HasUnverifiedAddress(NodeId member) => _unverifiedAddresses.ContainsKey(member);

    /// <summary>Whether a peer is dialed at an address.</summary>
    public bool HasPeerAt(string address) => _peerAddresses.Any(peer => peer.Value == address && peer.Key != self);

    /// <summary>Verifies the recorded addresses that meet a condition.</summary>
    public void MarkVerifiedWhere(Func<NodeId, string, bool> isVerified)
    {
        for (int index = _unverifiedAddresses.Count - 1; index >= 0; index--)
        {
            if (isVerified(_unverifiedAddresses.GetKeyAtIndex(index), _unverifiedAddresses.GetValueAtIndex(index)))
                _unverifiedAddresses.RemoveAt(index);
        }
    }

    /// <summary>Returns the address at which a peer is dialed, or null if the node is not a peer.</summary>
    public string? DialAddressOf(NodeId peer) => _peerAddresses.GetValueOrDefault(peer);

    /// <summary>Whether a connection to an address is open.</summary>
    public bool IsConnectedAt(string address) => _peerAddresses.Any(peer => peer.Value == address && host.IsConnected(peer.Key));

    /// <summary>A probe has reached a node of this deployment at an address.</summary>
    public void RecordSeenAtAddress(NodeId node, string address, long nowTick)
    {
        if (node != self && address.Length > 0 && (_seenAddresses.Count < PeerContactTable.AddressCountMax || _seenAddresses.ContainsKey(node)))
            _seenAddresses[node] = (address, nowTick);
    }

    /// <summary>Temporarily accepts a node that is not a peer. It may be the leader or a candidate of a newer configuration.</summary>
    public void AddTemporaryPeer(NodeId node, string address, long nowTick)
    {
        if (!_seenAddresses.ContainsKey(node))
            RecordSeenAtAddress(node, address, nowTick);
        if (node != self && (_temporaryPeerExpiryTicks.Count < TemporaryPeersMax || _temporaryPeerExpiryTicks.ContainsKey(node)))
            _temporaryPeerExpiryTicks[node] = nowTick + SeenAddressLifetimeTicks;
    }

    /// <summary>Updates the transport's peers if they have changed.</summary>
    public void UpdateTransportPeers(RaftStatus status, string ownAddress, long nowTick)
    {
        Configuration configuration = status.Configuration;
        UpdateRequiredPeers(configuration, connectsToAll: configuration.IsVoter(self) || status.Role == Role.Leader, nowTick);
        if (status.Leader != NodeId.None && status.Leader != self && !_requiredPeers.Contains(status.Leader))
            _temporaryPeerExpiryTicks[status.Leader] = nowTick + SeenAddressLifetimeTicks;
        MarkVerifiedWhere((node, address) => configuration.AddressOf(node) != address || _seenAddresses.GetValueOrDefault(node).Address == address);
        RemoveExpired(_temporaryPeerExpiryTicks, expiryTick => expiryTick <= nowTick);
        RemoveExpired(_seenAddresses, lastSeenAddress => nowTick - lastSeenAddress.At >= SeenAddressLifetimeTicks);

        _nextPeerAddresses.Clear();
        foreach (NodeId peer in _temporaryPeerExpiryTicks.Count == 0 ? _requiredPeers : [.. _requiredPeers, .. _temporaryPeerExpiryTicks.Keys])
        {
            string? currentAddress = DialAddressOf(peer);
            string? address = currentAddress is not null && host.IsConnected(peer) ? currentAddress
                : _seenAddresses.TryGetValue(peer, out (string Address, long At) lastSeenAddress) ? lastSeenAddress.Address
                : _unverifiedAddresses.ContainsKey(peer) ? currentAddress
                : configuration.AddressOf(peer) ?? currentAddress;
            if (address is not null)
                _nextPeerAddresses[peer] = address;
        }

        if (ownAddress.Length > 0)
            _nextPeerAddresses.Add(self, ownAddress);
        if (!HavePeersChanged())
            return;
        _peerAddresses = new(_nextPeerAddresses);
        host.SetTransportPeers(_peerAddresses);
    }

    private void UpdateRequiredPeers(Configuration configuration, bool connectsToAll, long nowTick)
    {
        if (ReferenceEquals(configuration, _requiredPeersCacheKey.Members) && connectsToAll == _requiredPeersCacheKey.ConnectsToAll)
            return;
        NodeId[] requiredPeers = [.. configuration.Members().Where(member => member != self && (connectsToAll || configuration.IsVoter(member)))];
        foreach (NodeId removedPeer in _requiredPeers.Except(requiredPeers).Where(host.IsConnected))
            _temporaryPeerExpiryTicks[removedPeer] = nowTick + RemovedMemberLingerTicks;
        (_requiredPeers, _requiredPeersCacheKey) = (requiredPeers, (configuration, connectsToAll));
    }

    private bool HavePeersChanged()
    {
        bool hasChanged = _nextPeerAddresses.Count != _peerAddresses.Count;
        for (int index = 0; index < _nextPeerAddresses.Count && !hasChanged; index++)
        {
            hasChanged = _nextPeerAddresses.GetKeyAtIndex(index) != _peerAddresses.GetKeyAtIndex(index)
                || _nextPeerAddresses.GetValueAtIndex(index) != _peerAddresses.GetValueAtIndex(index);
        }
        return hasChanged;
    }

    private static void RemoveExpired<T>(SortedList<NodeId, T> entries, Func<T, bool> isExpired)
    {
        for (int index = entries.Count - 1; index >= 0; index--)
        {
            if (isExpired(entries.GetValueAtIndex(index)))
                entries.RemoveAt(index);
        }
    }
}
