using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.Network;

/// <summary>A simulated member, as the network sees it.</summary>
internal interface ISimulatedNetworkMember
{
    /// <summary>Whether the member currently serves snapshots.</summary>
    bool ServesSnapshots { get; }

    /// <summary>Opens a snapshot asynchronously, and calls one of the callbacks. The reader is null if no snapshot includes the position.</summary>
    void OpenSnapshot(GroupId group, LogPosition atLeast, Action<ISnapshotReader?> onOpened, Action onFailed);

    /// <summary>Passes an input to the driver. A paused member gets it when it resumes.</summary>
    void PostInput(NodeInput input);

    /// <summary>Passes an input to the driver of a group, if the group runs on the member.</summary>
    void PostInput(GroupId group, NodeInput input);

    /// <summary>Passes a message to the driver. A paused member gets it when it resumes.</summary>
    void Receive(Message message);

    /// <summary>As <see cref="Receive"/>, for a message of the urgent connection.</summary>
    void ReceiveUrgentCopy(Message message);

    /// <summary>Passes a datagram to the node. A paused member gets it when it resumes.</summary>
    void ReceiveDatagram(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram);

    /// <summary>Records bytes that the member has sent or received.</summary>
    void CountBytes(int bytes);

    /// <summary>Runs work that reads this member's disk on behalf of another.</summary>
    void RunDiskReadForPeer(Action work);
}
