namespace RaftKv.Raft.Messages;

/// <summary>Asks the leader to transfer leadership (thesis 3.10).</summary>
internal sealed class TransferRequest() : Message(MessageKind.TransferRequest)
{
    /// <summary>The member that should become the leader.</summary>
    public required NodeId Target { get; init; }
}
