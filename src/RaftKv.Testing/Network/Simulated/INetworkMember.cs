using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.Network;

/// <summary>A simulated member, as the network between the members knows it.</summary>
internal interface INetworkMember
{
    /// <summary>Whether the member gives its state to others at the moment.</summary>
    bool ServesSnapshots { get; }

    /// <summary>Opens a snapshot, which is null if the member has none that includes the position. One of the callbacks runs later.</summary>
    void OpenSnapshot(GroupId group, LogPosition atLeast, Action<ISnapshotReader?> opened, Action failed);

    /// <summary>Hands an input to the driver, after a pause if there is one.</summary>
    void Take(NodeInput input);

    /// <summary>Hands a message to the driver, after a pause if there is one.</summary>
    void Receive(Message message);

    /// <summary>Hands a datagram to the node, after a pause if there is one.</summary>
    void Hear(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram);

    /// <summary>Runs work that reads this member's disk on behalf of another.</summary>
    void Serve(Action work);
}
