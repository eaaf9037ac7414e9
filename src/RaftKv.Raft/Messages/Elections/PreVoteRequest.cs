namespace RaftKv.Raft.Messages;

/// <summary>
/// Asks whether the sender could win an election at <see cref="Message.Term"/> (thesis 9.6). A granted pre-vote does not bind the voter.
/// </summary>
internal sealed class PreVoteRequest() : Message(MessageKind.PreVoteRequest)
{
    /// <summary>The sender's last entry.</summary>
    public required LogPosition Last { get; init; }
}
