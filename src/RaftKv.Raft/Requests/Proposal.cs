namespace RaftKv.Raft;

/// <summary>A command proposed for the log.</summary>
/// <param name="requestId">The proposer's request ID, which increases until its member restarts.</param>
/// <param name="payload">The command, which must not be modified afterwards.</param>
public readonly struct Proposal(long requestId, ReadOnlyMemory<byte> payload)
{
    /// <summary>The proposer's request ID, which increases until its member restarts.</summary>
    public long RequestId { get; } = requestId;

    /// <summary>The command.</summary>
    public ReadOnlyMemory<byte> Payload { get; } = payload;
}
