namespace RaftKv.Raft.Messages;

/// <summary>
/// The response to a vote request. A granted vote is durable before it is sent, or a restarted member could vote twice (Raft figure 2).
/// </summary>
internal sealed class VoteResponse() : Message(MessageKind.VoteResponse)
{
    /// <summary>Whether the vote was given.</summary>
    public required bool Granted { get; init; }
}
