using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Messages;

/// <summary>Tells a follower to fetch a snapshot, because the leader has compacted the entries that the follower needs (Raft 7).</summary>
internal sealed class SnapshotOffer() : Message(MessageKind.SnapshotOffer)
{
    /// <summary>The position before the leader's first entry.</summary>
    public required LogPosition AtLeast { get; init; }

    /// <summary>The configuration as of that position.</summary>
    public required Configuration Configuration { get; init; }
}
