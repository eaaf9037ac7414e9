using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>What an erasure needs from the node: access to the log, and a record of removed members.</summary>
internal interface IStoreErasure
{
    /// <summary>Receives the eraser of the log that holds this state machine's commands. The node calls it before it starts.</summary>
    void AttachLogEraser(ILogEraser logEraser);

    /// <summary>Deletes the store and its copies, and continues with an empty one. The node calls it on a witness, between two batches.</summary>
    void DiscardState();

    /// <summary>
    /// Returns a command that records that a member is removed automatically, and so keeps its files. Returns null if the machine format has no such
    /// command. It is called on the leader's Raft loop, so it must not block.
    /// </summary>
    byte[]? CreateMemberRemovalCommand(NodeId member, string? address, int format);
}
