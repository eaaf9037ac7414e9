using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>
/// An in-process network that connects members without sockets, in real time and on real threads. For virtual time, use
/// <see cref="SimulatedNetwork"/>. Messages are routed by member ID, so addresses are ignored.
/// </summary>
/// <param name="time">The clock. Default <see cref="TimeProvider.System"/>.</param>
internal sealed class MemoryNetwork(TimeProvider? time = null)
{
    private readonly ConcurrentDictionary<NodeId, MemoryTransport> _transportsByMember = new();
    private readonly ConcurrentDictionary<(NodeId From, NodeId To), bool> _cutLinks = new();

    /// <summary>A placeholder address for a member.</summary>
    public static EndPoint AddressOf(NodeId member) => new DnsEndPoint($"member{member}.invalid", 1);

    /// <summary>Opens a member's transport, initially without peers. The member must not already have an open transport.</summary>
    public MemoryTransport Open(NodeId member, ITransportReceiver receiver, ISnapshotSource? snapshots = null)
    {
        ArgumentNullException.ThrowIfNull(receiver);
        MemoryTransport transport = new(this, member, receiver, snapshots, time ?? TimeProvider.System);
        return _transportsByMember.TryAdd(member, transport)
            ? transport
            : throw new ArgumentException($"Member {member} is already open.", nameof(member));
    }

    /// <summary>Cuts the link from one member to another, in that direction only. Snapshot transfers need both directions.</summary>
    public void Cut(NodeId from, NodeId to) => _cutLinks[(from, to)] = true;

    /// <summary>Restores all links.</summary>
    public void Heal() => _cutLinks.Clear();

    internal bool IsCut(NodeId from, NodeId to) => _cutLinks.ContainsKey((from, to));

    internal void RemoveTransport(MemoryTransport transport) => _transportsByMember.TryRemove(KeyValuePair.Create(transport.Self, transport));

    // Returns the receiver's transport if it is open, has the sender as a peer, and is reachable.
    internal MemoryTransport? FindReachable(NodeId from, NodeId to) =>
        !_cutLinks.ContainsKey((from, to)) && _transportsByMember.TryGetValue(to, out MemoryTransport? peerTransport) && peerTransport.IsPeer(from)
            ? peerTransport
            : null;

    // Reports a sender to a receiver that does not have it as a peer.
    internal void Knock(MemoryTransport sender, NodeId to)
    {
        if (!IsCut(sender.Self, to) && _transportsByMember.TryGetValue(to, out MemoryTransport? peerTransport) && !peerTransport.IsPeer(sender.Self))
            peerTransport.Receiver.Knocked(sender.Self, sender.AdvertisedAddress);
    }

    internal MemoryTransport? FindMutuallyReachable(NodeId from, NodeId to) => _cutLinks.ContainsKey((to, from)) ? null : FindReachable(from, to);
}
