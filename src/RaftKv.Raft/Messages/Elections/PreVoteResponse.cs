namespace RaftKv.Raft.Messages;

/// <summary>The response to a pre-vote request.</summary>
internal sealed class PreVoteResponse() : Message(MessageKind.PreVoteResponse)
{
    /// <summary>Whether the sender would vote for the pre-candidate.</summary>
    public required bool Granted { get; init; }
}
