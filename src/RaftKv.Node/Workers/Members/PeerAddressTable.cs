using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Counts the groups that have each node at each address, and chooses the address to dial. Not thread-safe.</summary>
/// <remarks>
/// Groups disagree while a move is applied one group at a time, and for ever if a group has missed it. Neither the order nor the number of the groups
/// shows which address is right, so an address is kept while it works. The cost of an update does not depend on the number of groups.
/// </remarks>
/// <param name="configuredAddresses">The addresses in the settings.</param>
/// <param name="findWorkingAddress">Returns the address at which a node is connected, or null.</param>
internal sealed class PeerAddressTable(IReadOnlyDictionary<NodeId, EndPoint> configuredAddresses, Func<NodeId, EndPoint?> findWorkingAddress)
{
    private readonly Dictionary<NodeId, NodeAddresses> _nodes = [];

    /// <summary>Whether a configured address is also tried if no group has it. The groups that have it may be stopped.</summary>
    public bool TriesConfiguredAddresses { get; set; }

    public bool Contains(NodeId node) => _nodes.ContainsKey(node);

    /// <summary>Returns the address at which each node is dialed.</summary>
    public Dictionary<NodeId, EndPoint> ToDictionary() => _nodes.ToDictionary(pair => pair.Key, pair => pair.Value.Dialed);

    /// <summary>Returns an address that works, or else the most likely one. Null if no group has the node.</summary>
    public EndPoint? FindBestAddress(NodeId node)
    {
        if (!_nodes.ContainsKey(node))
            return null;
        List<EndPoint> candidates = ListCandidates(node);
        return findWorkingAddress(node) is { } working && candidates.Contains(working) ? working : candidates[0];
    }

    /// <summary>Records that a group has a node at an address. Returns true if the node is new, or is now dialed at another address.</summary>
    public bool Add(NodeId node, EndPoint address)
    {
        bool isNewNode = !_nodes.TryGetValue(node, out NodeAddresses? addresses);
        if (addresses is null)
            _nodes.Add(node, addresses = new NodeAddresses { Dialed = address });
        int groupCount = addresses.GroupCounts[address] = addresses.GroupCounts.GetValueOrDefault(address) + 1;
        return (groupCount == 1 && TryDial(node, FindBestAddress(node)!)) || isNewNode;
    }

    /// <summary>Undoes one call to <see cref="Add"/>.</summary>
    /// <param name="node">The node.</param>
    /// <param name="address">The address.</param>
    /// <param name="departedNodeAddress">The address that was dialed, if no group has the node any more; otherwise null.</param>
    /// <returns>Whether the node is gone, or is now dialed at another address.</returns>
    public bool Remove(NodeId node, EndPoint address, out EndPoint? departedNodeAddress)
    {
        departedNodeAddress = null;
        NodeAddresses addresses = _nodes[node];
        if (--addresses.GroupCounts[address] > 0)
            return false;
        addresses.GroupCounts.Remove(address);
        if (addresses.GroupCounts.Count > 0)
            return TryDial(node, FindBestAddress(node)!);
        _nodes.Remove(node);
        departedNodeAddress = addresses.Dialed;
        return true;
    }

    /// <summary>Moves on to a node's next address. Returns false if the node is connected, or has no other address.</summary>
    public bool TryNextAddress(NodeId node)
    {
        if (!_nodes.TryGetValue(node, out NodeAddresses? addresses) || findWorkingAddress(node) is not null)
            return false;
        List<EndPoint> candidates = ListCandidates(node);
        return TryDial(node, candidates[(candidates.IndexOf(addresses.Dialed) + 1) % candidates.Count]);
    }

    private bool TryDial(NodeId node, EndPoint address)
    {
        bool isDifferent = !_nodes[node].Dialed.Equals(address);
        _nodes[node].Dialed = address;
        return isDifferent;
    }

    // The configured address comes first if a group confirms it, and otherwise last, because settings need not be updated after a move.
    private List<EndPoint> ListCandidates(NodeId node)
    {
        List<EndPoint> candidates = [.. _nodes[node].GroupCounts.Keys.Reverse()];
        if (!configuredAddresses.TryGetValue(node, out EndPoint? configured))
            return candidates;
        if (candidates.Remove(configured))
            candidates.Insert(0, configured);
        else if (TriesConfiguredAddresses)
            candidates.Add(configured);
        return candidates;
    }

    private sealed class NodeAddresses
    {
        /// <summary>How many groups have the node at each address, with the newest address last.</summary>
        public OrderedDictionary<EndPoint, int> GroupCounts { get; } = [];

        public required EndPoint Dialed { get; set; }
    }
}
