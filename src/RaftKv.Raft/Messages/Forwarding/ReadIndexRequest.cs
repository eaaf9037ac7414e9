namespace RaftKv.Raft.Messages;

/// <summary>Asks the leader for a read index that is not older than the request (thesis 6.4).</summary>
internal sealed class ReadIndexRequest() : Message(MessageKind.ReadIndexRequest)
{
    /// <summary>The sender's session, which changes with each restart.</summary>
    public required long Session { get; init; }

    /// <summary>The number of this batch of reads. It increases within a session.</summary>
    public required long Sequence { get; init; }
}
