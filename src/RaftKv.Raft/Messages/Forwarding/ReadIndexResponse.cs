namespace RaftKv.Raft.Messages;

/// <summary>The response to a read index request. A quorum confirmed the sender's leadership after the request arrived (thesis 6.4).</summary>
internal sealed class ReadIndexResponse() : Message(MessageKind.ReadIndexResponse)
{
    /// <summary>The session from the request.</summary>
    public required long Session { get; init; }

    /// <summary>The batch number from the request.</summary>
    public required long Sequence { get; init; }

    /// <summary>The leader's commit index when the round started.</summary>
    public required LogIndex Index { get; init; }
}
