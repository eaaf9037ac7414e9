namespace RaftKv.Raft.Messages;

/// <summary>Asks for a vote (Raft 5.2).</summary>
internal sealed class VoteRequest() : Message(MessageKind.VoteRequest)
{
    /// <summary>The sender's last entry (Raft 5.4.1).</summary>
    public required LogPosition Last { get; init; }

    /// <summary>
    /// Whether this election is a leadership transfer. If so, voters respond even though they are in contact with a leader (thesis 3.10, 4.2.3).
    /// </summary>
    public bool Transfer { get; init; }
}
