using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Decides which peers a node connects to, and at which addresses. A voter connects to all members, and a learner to the voters.</summary>
/// <remarks>
/// The configuration can change only with a quorum, so its addresses are only hints. An address at which a member was recently seen takes precedence.
/// An open connection takes precedence over both, so that a copy of a member's directory cannot replace the member. An address that was in the data
/// directory at startup is used only once it is verified, because the directory may be a copy from another deployment.
/// </remarks>
internal sealed class PeerConnections(NodeId self, IPeerPort port)
{
    // How long an address at which a node was seen stays valid.
    private const int SeenTicks = 50;

    // How long a removed member stays connected. A leader that removes itself needs the acknowledgements, and a removed member should learn of its
    // removal.
    private const int LeftTicks = 20;

    // Bounds the connections that a sender with many node IDs can cause.
    private const int GuestsMax = 16;

    private readonly SortedList<NodeId, (string Address, long At)> _seen = [];

    // Temporary peers, which the configuration does not require, each with the tick at which it expires.
    private readonly SortedList<NodeId, long> _guests = [];
    private readonly SortedList<NodeId, string> _unverified =
        new(port.Status.Configuration.Addresses.ToArray().Where(one => one.Node != self).ToDictionary(one => one.Node, one => one.Address));

    // Reused by each update, which usually finds no change.
    private readonly SortedList<NodeId, string> _next = [];

    private SortedList<NodeId, string> _present = [];
    private (Configuration? Members, bool TalksToAll) _listedBy;
    private NodeId[] _listed = [];

    /// <summary>The peers that are not contacted, because their recorded addresses are not verified and no others are known.</summary>
    public IEnumerable<KeyValuePair<NodeId, string>> Withheld =>
        _unverified.Count == 0 ? [] : _unverified.Where(peer => _listed.Contains(peer.Key) && !_present.ContainsKey(peer.Key));

    /// <summary>The recorded addresses that date from before the start and are not verified.</summary>
    public IReadOnlyCollection<KeyValuePair<NodeId, string>> Unverified => _unverified;

    /// <summary>Whether a member's recorded address dates from before the start and is not verified.</summary>
    public bool IsUnverified(NodeId member) => _unverified.ContainsKey(member);

    /// <summary>Whether a peer is dialed at an address.</summary>
    public bool HasPeerAt(string address) => _present.Any(peer => peer.Value == address && peer.Key != self);

    /// <summary>Verifies the recorded addresses that meet a condition.</summary>
    public void Verify(Func<NodeId, string, bool> isVerified)
    {
        for (int at = _unverified.Count - 1; at >= 0; at--)
        {
            if (isVerified(_unverified.GetKeyAtIndex(at), _unverified.GetValueAtIndex(at)))
                _unverified.RemoveAt(at);
        }
    }

    /// <summary>Returns the address at which a peer is dialed, or null if the node is not a peer.</summary>
    public string? AddressOf(NodeId peer) => _present.GetValueOrDefault(peer);

    /// <summary>Whether a connection to an address is open.</summary>
    public bool IsConnectedAt(string address) => _present.Any(peer => peer.Value == address && port.IsConnected(peer.Key));

    /// <summary>A probe has reached a node of this deployment at an address.</summary>
    public void See(NodeId node, string address, long now)
    {
        if (node != self && address.Length > 0 && (_seen.Count < Contacts.CountMax || _seen.ContainsKey(node)))
            _seen[node] = (address, now);
    }

    /// <summary>Temporarily accepts a node that is not a peer. It may be the leader or a candidate of a newer configuration.</summary>
    public void Invite(NodeId node, string address, long now)
    {
        if (!_seen.ContainsKey(node))
            See(node, address, now);
        if (node != self && (_guests.Count < GuestsMax || _guests.ContainsKey(node)))
            _guests[node] = now + SeenTicks;
    }

    /// <summary>Updates the transport's peers if they have changed.</summary>
    public void Update(RaftStatus status, string own, long now)
    {
        Configuration members = status.Configuration;
        List(members, talksToAll: members.IsVoter(self) || status.Role == Role.Leader, now);
        if (status.Leader != NodeId.None && status.Leader != self && !_listed.Contains(status.Leader))
            _guests[status.Leader] = now + SeenTicks;
        Verify((node, address) => members.AddressOf(node) != address || _seen.GetValueOrDefault(node).Address == address);
        Drop(_guests, until => until <= now);
        Drop(_seen, seen => now - seen.At >= SeenTicks);

        _next.Clear();
        foreach (NodeId peer in _guests.Count == 0 ? _listed : [.. _listed, .. _guests.Keys])
        {
            string? present = AddressOf(peer);
            string? address = present is not null && port.IsConnected(peer) ? present
                : _seen.TryGetValue(peer, out (string Address, long At) seen) ? seen.Address
                : _unverified.ContainsKey(peer) ? present
                : members.AddressOf(peer) ?? present;
            if (address is not null)
                _next[peer] = address;
        }

        if (own.Length > 0)
            _next.Add(self, own);
        if (!HasChanged())
            return;
        _present = new(_next);
        port.Connect(_present);
    }

    private void List(Configuration members, bool talksToAll, long now)
    {
        if (ReferenceEquals(members, _listedBy.Members) && talksToAll == _listedBy.TalksToAll)
            return;
        NodeId[] listed = [.. members.Members().Where(member => member != self && (talksToAll || members.IsVoter(member)))];
        foreach (NodeId left in _listed.Except(listed).Where(port.IsConnected))
            _guests[left] = now + LeftTicks;
        (_listed, _listedBy) = (listed, (members, talksToAll));
    }

    private bool HasChanged()
    {
        bool hasChanged = _next.Count != _present.Count;
        for (int at = 0; at < _next.Count && !hasChanged; at++)
            hasChanged = _next.GetKeyAtIndex(at) != _present.GetKeyAtIndex(at) || _next.GetValueAtIndex(at) != _present.GetValueAtIndex(at);
        return hasChanged;
    }

    private static void Drop<T>(SortedList<NodeId, T> entries, Func<T, bool> isOver)
    {
        for (int at = entries.Count - 1; at >= 0; at--)
        {
            if (isOver(entries.GetValueAtIndex(at)))
                entries.RemoveAt(at);
        }
    }
}
