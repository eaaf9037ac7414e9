using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.Network;

/// <summary>A simulated member, as the network between the members knows it.</summary>
internal interface INetworkMember
{
    /// <summary>Who gives the member's state to others; null when nobody does at the moment.</summary>
    ISnapshotSource? Snapshots { get; }

    /// <summary>Hands an input to the driver, after a pause if there is one.</summary>
    void Take(NodeInput input);

    /// <summary>Hands a message to the driver, after a pause if there is one.</summary>
    void Receive(Message message);

    /// <summary>Hands a datagram to the layer above the node, after a pause if there is one.</summary>
    void Hear(NodeId from, ReadOnlyMemory<byte> datagram);

    /// <summary>Runs work that reads this member's disk on behalf of another.</summary>
    void Serve(Action work);
}
