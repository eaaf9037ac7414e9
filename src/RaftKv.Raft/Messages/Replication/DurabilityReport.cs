namespace RaftKv.Raft.Messages;

/// <summary>
/// Tells a follower that the leader's log is durable up to an index, and that the two are a quorum. The follower commits those entries as soon as its
/// own copies are durable. The report may also be the response to a read index request.
/// </summary>
internal sealed class DurabilityReport() : Message(MessageKind.DurabilityReport)
{
    /// <summary>The first library format whose members read this message, and <see cref="HeartbeatResponse.Durable"/>.</summary>
    public const int FirstFormat = 4;

    /// <summary>An entry of the leader's term. It may not be committed yet.</summary>
    public required LogIndex Index { get; init; }

    /// <summary>The session of the read index request, if there is one.</summary>
    public long Session { get; init; }

    /// <summary>The batch of reads that <see cref="Index"/> serves once it is committed, or 0 if there is none.</summary>
    public long Sequence { get; init; }
}
