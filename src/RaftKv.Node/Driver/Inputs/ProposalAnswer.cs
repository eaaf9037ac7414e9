namespace RaftKv.Node.Driver.Inputs;

/// <summary>The state machine's result for one of this node's own proposals.</summary>
/// <param name="requestId">The proposal's request ID.</param>
/// <param name="result">The result.</param>
internal readonly struct ProposalAnswer(long requestId, CommandResult result)
{
    /// <summary>The proposal's request ID.</summary>
    public long RequestId { get; } = requestId;

    /// <summary>The result.</summary>
    public CommandResult Result { get; } = result;
}
