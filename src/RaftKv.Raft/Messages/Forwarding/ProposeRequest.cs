namespace RaftKv.Raft.Messages;

/// <summary>Commands forwarded to the leader. Only the leader of the message's term accepts them.</summary>
internal sealed class ProposeRequest() : Message(MessageKind.ProposeRequest)
{
    /// <summary>The proposer's session, which changes with each restart.</summary>
    public required long Session { get; init; }

    /// <summary>The commands, ascending by request number.</summary>
    public required ReadOnlyMemory<Proposal> Proposals { get; init; }
}
