using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>With whom a node is connected, and at which addresses: a voter with all members, a learner with the voters.</summary>
/// <remarks>
/// The list of members changes only with a majority, so its addresses are hints as well. Where a member spoke a moment ago counts before them,
/// and a connection that stands before both: so a copy of a member's directory does not take its place. An address that was already in the
/// data directory at the start is used only once it is verified, because the directory may be a copy from another deployment.
/// </remarks>
internal sealed class PeerConnections(NodeId self, IPeerPort port)
{
    // How long it counts where a node spoke.
    private const int SeenTicks = 50;

    // A leader that removes itself counts the answers to that, and a member that is removed should hear of it.
    private const int LeftTicks = 20;

    // Whoever pretends to be many nodes gets no more connections than this.
    private const int GuestsMax = 16;

    private readonly SortedList<NodeId, (string Address, long At)> _seen = [];

    // Those that are no peers by the list of members, and until when they are kept.
    private readonly SortedList<NodeId, long> _guests = [];
    private readonly SortedList<NodeId, string> _unverified =
        new(port.Status.Configuration.Addresses.ToArray().Where(one => one.Node != self).ToDictionary(one => one.Node, one => one.Address));

    // Reused by each update, which mostly finds that nothing has changed.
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

    /// <summary>Whether a peer is looked for at an address.</summary>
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

    /// <summary>Where a peer is looked for; null when it is none.</summary>
    public string? AddressOf(NodeId peer) => _present.GetValueOrDefault(peer);

    /// <summary>Whether a connection to an address stands.</summary>
    public bool IsConnectedAt(string address) => _present.Any(peer => peer.Value == address && port.IsConnected(peer.Key));

    /// <summary>A probe has reached a node of this deployment at an address.</summary>
    public void See(NodeId node, string address, long now)
    {
        if (node != self && address.Length > 0 && (_seen.Count < Contacts.CountMax || _seen.ContainsKey(node)))
            _seen[node] = (address, now);
    }

    /// <summary>A node that is no peer wants to be heard: it may lead, or campaign, by a list that is newer than the one known here.</summary>
    public void Invite(NodeId node, string address, long now)
    {
        if (!_seen.ContainsKey(node))
            See(node, address, now);
        if (node != self && (_guests.Count < GuestsMax || _guests.ContainsKey(node)))
            _guests[node] = now + SeenTicks;
    }

    /// <summary>Tells the transport when anything has changed.</summary>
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
