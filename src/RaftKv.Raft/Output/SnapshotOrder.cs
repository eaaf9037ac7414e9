using RaftKv.Raft.Membership;

namespace RaftKv.Raft;

/// <summary>
/// Tells the caller to fetch a snapshot, because this member is too far behind to catch up from the leader's log. The caller uses its own streams,
/// resumes any earlier attempt, and then calls <see cref="RaftCore.SnapshotInstalled"/> or <see cref="RaftCore.SnapshotFailed"/>.
/// </summary>
/// <param name="From">The member to fetch the snapshot from.</param>
/// <param name="AtLeast">The snapshot must include this position.</param>
/// <param name="WithoutState">True for a witness, which needs no data. The caller may report this position as installed immediately.</param>
public readonly record struct SnapshotOrder(NodeId From, LogPosition AtLeast, bool WithoutState)
{
    /// <summary>The configuration as of that position.</summary>
    public Configuration Configuration { get; init; } = Configuration.Empty;
}
