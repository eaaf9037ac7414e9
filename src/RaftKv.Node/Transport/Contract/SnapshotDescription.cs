using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Transport;

/// <summary>The metadata of a snapshot that one member sends to another.</summary>
public sealed class SnapshotDescription
{
    /// <summary>Identifies the snapshot. Snapshots with the same ID must be identical byte for byte, even from different senders.</summary>
    /// <value>Any number, such as a random one that is chosen when the snapshot is opened.</value>
    public required long Id { get; init; }

    /// <summary>The last log entry that the snapshot includes.</summary>
    public required LogPosition Position { get; init; }

    /// <summary>The configuration that was in effect at that entry.</summary>
    public required Configuration Configuration { get; init; }

    /// <summary>The snapshot's size.</summary>
    /// <value>Bytes; null if the size is unknown until the end.</value>
    public long? Length { get; init; }
}
