using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Reference-counts the addresses that the groups' configurations give for each node. Not thread-safe.</summary>
/// <remarks>
/// The cost of an update does not depend on the number of groups. While groups disagree, the newest address wins, because a node's move is applied
/// one group at a time.
/// </remarks>
internal sealed class PeerAddressTable
{
    // Each node's addresses, with the newest last.
    private readonly Dictionary<NodeId, List<RefCountedAddress>> _addresses = [];

    public bool Contains(NodeId node) => _addresses.ContainsKey(node);

    /// <summary>Returns each node's current address.</summary>
    public Dictionary<NodeId, EndPoint> ToDictionary() => _addresses.ToDictionary(pair => pair.Key, pair => pair.Value[^1].Address);

    /// <summary>Records that a group has a node at an address. Returns true if the node or the address is new.</summary>
    public bool Add(NodeId node, EndPoint address)
    {
        if (!_addresses.TryGetValue(node, out List<RefCountedAddress>? addresses))
            _addresses.Add(node, addresses = []);
        RefCountedAddress? existingEntry = addresses.Find(entry => entry.Address.Equals(address));
        if (existingEntry is null)
            addresses.Add(new RefCountedAddress(address) { ReferencingGroupCount = 1 });
        else
            existingEntry.ReferencingGroupCount++;
        return existingEntry is null;
    }

    /// <summary>Undoes one call to <see cref="Add"/>.</summary>
    /// <param name="node">The node.</param>
    /// <param name="address">The address.</param>
    /// <param name="departedNodeAddress">The address if no group has the node any more; otherwise null.</param>
    /// <returns>Whether the node's current address has changed or is gone.</returns>
    public bool Remove(NodeId node, EndPoint address, out EndPoint? departedNodeAddress)
    {
        departedNodeAddress = null;
        List<RefCountedAddress> addresses = _addresses[node];
        int index = addresses.FindIndex(entry => entry.Address.Equals(address));
        if (--addresses[index].ReferencingGroupCount > 0)
            return false;
        bool wasCurrentAddress = index == addresses.Count - 1;
        addresses.RemoveAt(index);
        if (addresses.Count > 0)
            return wasCurrentAddress;
        _addresses.Remove(node);
        departedNodeAddress = address;
        return true;
    }

    private sealed class RefCountedAddress(EndPoint address)
    {
        public EndPoint Address { get; } = address;

        /// <summary>How many groups have the node at this address.</summary>
        public int ReferencingGroupCount { get; set; }
    }
}
