namespace RaftKv.Raft.Messages;

/// <summary>The response to forwarded proposals, with one result for each command.</summary>
internal sealed class ProposeResponse() : Message(MessageKind.ProposeResponse)
{
    /// <summary>The session from the request.</summary>
    public required long Session { get; init; }

    /// <summary>The results, in the order of the commands.</summary>
    public required ReadOnlyMemory<ProposalResult> Results { get; init; }
}
