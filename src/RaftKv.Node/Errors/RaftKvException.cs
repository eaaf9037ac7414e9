using RaftKv.Raft;

namespace RaftKv;

/// <summary>A RaftKv operation failed. <see cref="Error"/> gives the reason, and <see cref="Outcome"/> reports whether a write was applied.</summary>
/// <param name="message">A description of the failure.</param>
/// <param name="outcome">Whether the write was applied. For other operations, <see cref="WriteOutcome.NotApplied"/>.</param>
/// <param name="leader">The leader at the time of the failure, or null.</param>
/// <param name="inner">The exception that caused the failure, or null.</param>
public sealed class RaftKvException(string message, WriteOutcome outcome, NodeId? leader = null, Exception? inner = null)
    : Exception(message, inner)
{
    /// <summary>Whether the write was applied. It is safe to retry after <see cref="WriteOutcome.NotApplied"/>.</summary>
    public WriteOutcome Outcome { get; } = outcome;

    /// <summary>The leader at the time of the failure, or null if none was known. The leader may have changed since.</summary>
    public NodeId? LeaderHint { get; } = leader;

    /// <summary>The reason for the failure, as a code that programs can check.</summary>
    public RaftKvError Error { get; init; } = RaftKvError.Unspecified;

    /// <summary>Whether a client's server has stopped or broken off the call. The client itself is still usable.</summary>
    internal bool IsServerFailure { get; init; } = inner is RaftKvException { IsServerFailure: true };
}
