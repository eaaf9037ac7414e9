using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Tracks the transport's peers: the members of all groups in this process, and temporarily some non-members.</summary>
/// <remarks>
/// A non-member that connects may be the leader of a newer configuration, or a removed member with an older one. Both need a response. So does a
/// departing member, because a departing leader counts the acknowledgements of its own removal. Such guests stay until newer guests evict them.
/// </remarks>
internal sealed class PeerRegistry
{
    // A sender with many node IDs can evict only guests, never members.
    private const int NonMembersMax = 16;

    // Limits how fast the addresses of a peer that is down are tried, because the transport's backoff begins again with each.
    private const int TicksPerAddressMin = 5;

    private readonly NodeId _self;
    private readonly IReadOnlyDictionary<NodeId, EndPoint> _configuredPeers;
    private readonly Lock _lock = new();
    private readonly Dictionary<GroupId, List<(NodeId, EndPoint)>> _membersByGroup = [];
    private readonly PeerAddressTable _memberAddresses;
    private readonly LinkedList<KeyValuePair<NodeId, EndPoint>> _nonMembers = [];

    // Not guarded by the lock, because a transport may report a peer while it holds a lock of its own.
    private readonly ConcurrentDictionary<NodeId, bool> _unreachablePeers = [];
    private Dictionary<NodeId, EndPoint> _dialedPeers = [];
    private ITransport? _transport;
    private int _tickCount;

    public PeerRegistry(NodeId self, IReadOnlyDictionary<NodeId, EndPoint> configuredPeers)
    {
        _self = self;
        _configuredPeers = configuredPeers;
        _memberAddresses = new PeerAddressTable(
            configuredPeers, node => _transport?.PeerFormats.ContainsKey(node) == true && node != self ? _dialedPeers.GetValueOrDefault(node) : null);
    }

    /// <inheritdoc cref="PeerAddressTable.TriesConfiguredAddresses"/>
    public void TryConfiguredAddressesToo()
    {
        lock (_lock)
            _memberAddresses.TriesConfiguredAddresses = true;
    }

    /// <summary>Returns the address in use for a member of a running group, or else the configured one, or else null.</summary>
    public EndPoint? FindAddress(NodeId node)
    {
        lock (_lock)
            return _memberAddresses.FindBestAddress(node) ?? _configuredPeers.GetValueOrDefault(node);
    }

    /// <summary>Called when the transport has failed to reach a peer.</summary>
    public void OnPeerUnreachable(NodeId peer) => _unreachablePeers[peer] = true;

    /// <summary>Dials each unreachable peer at its next address, if it has several. Called by one thread at a time.</summary>
    public void Tick()
    {
        if (++_tickCount % TicksPerAddressMin != 0 || _unreachablePeers.IsEmpty)
            return;
        lock (_lock)
        {
            bool hasChanged = false;
            foreach (NodeId peer in _unreachablePeers.Keys)
                hasChanged |= _memberAddresses.TryNextAddress(peer);
            if (hasChanged)
                UpdateTransport();
            _unreachablePeers.Clear();
        }
    }

    /// <summary>Starts keeping a transport's peers up to date.</summary>
    public void AttachTransport(ITransport transport)
    {
        lock (_lock)
        {
            _transport = transport;
            UpdateTransport();
        }
    }

    /// <summary>Called when a new configuration takes effect in a group.</summary>
    /// <param name="group">The group.</param>
    /// <param name="configuration">The configuration.</param>
    /// <param name="memberAtKnownAddress">A member whose address in the configuration may be older than the one in use, if any.</param>
    public void UpdateGroupMembers(GroupId group, Configuration configuration, NodeId memberAtKnownAddress = default)
    {
        lock (_lock)
        {
            // On a host with many groups, most have the same members, so adding a group usually leaves the peers unchanged.
            bool hasChanged = _membersByGroup.Count == 0;
            List<(NodeId, EndPoint)> members = [];
            foreach (NodeId member in configuration.Members())
            {
                EndPoint? knownAddress = member == memberAtKnownAddress ? CurrentPeers().GetValueOrDefault(member) : null;
                if ((knownAddress ?? AddressOf(configuration, member)) is not { } address)
                    continue;
                members.Add((member, address));
                if (!_memberAddresses.Add(member, address))
                    continue;
                hasChanged = true;
                RemoveNonMember(member);
            }
            if (_membersByGroup.TryGetValue(group, out List<(NodeId, EndPoint)>? previousMembers))
                hasChanged |= RemoveMembers(previousMembers);
            _membersByGroup[group] = members;
            if (hasChanged)
                UpdateTransport();
        }
    }

    /// <summary>Called when a group no longer runs on this host.</summary>
    public void RemoveGroup(GroupId group)
    {
        lock (_lock)
        {
            if (!_membersByGroup.Remove(group, out List<(NodeId, EndPoint)>? previousMembers))
                return;
            bool hasChanged = RemoveMembers(previousMembers);
            if (hasChanged || _membersByGroup.Count == 0)
                UpdateTransport();
        }
    }

    /// <summary>Called when a node that is not a peer has connected.</summary>
    public void OnNonPeerConnected(NodeId node, EndPoint address)
    {
        lock (_lock)
        {
            if (node == _self || _memberAddresses.Contains(node))
                return;
            AddNonMember(node, address);
            UpdateTransport();
        }
    }

    // Returns true if the peers or their addresses have changed.
    private bool RemoveMembers(List<(NodeId, EndPoint)> members)
    {
        bool hasChanged = false;
        foreach ((NodeId member, EndPoint address) in members)
        {
            hasChanged |= _memberAddresses.Remove(member, address, out EndPoint? departedNodeAddress);
            if (departedNodeAddress is not null)
                AddNonMember(member, departedNodeAddress);
        }
        return hasChanged;
    }

    private EndPoint? AddressOf(Configuration configuration, NodeId member) =>
        MemberEndPoint.TryParse(configuration.AddressOf(member) ?? "", out EndPoint? address)
            ? address
            : _configuredPeers.GetValueOrDefault(member);

    private void AddNonMember(NodeId node, EndPoint address)
    {
        RemoveNonMember(node);
        _nonMembers.AddLast(KeyValuePair.Create(node, address));
        if (_nonMembers.Count > NonMembersMax)
            _nonMembers.RemoveFirst();
    }

    private void RemoveNonMember(NodeId node)
    {
        for (LinkedListNode<KeyValuePair<NodeId, EndPoint>>? nonMember = _nonMembers.First; nonMember is not null; nonMember = nonMember.Next)
        {
            if (nonMember.Value.Key == node)
            {
                _nonMembers.Remove(nonMember);
                return;
            }
        }
    }

    private void UpdateTransport() => _transport?.UpdatePeers(_dialedPeers = CurrentPeers());

    private Dictionary<NodeId, EndPoint> CurrentPeers()
    {
        Dictionary<NodeId, EndPoint> peers = _membersByGroup.Count == 0 ? _configuredPeers.ToDictionary() : _memberAddresses.ToDictionary();
        foreach ((NodeId node, EndPoint address) in _nonMembers)
            peers[node] = address;
        return peers;
    }
}
