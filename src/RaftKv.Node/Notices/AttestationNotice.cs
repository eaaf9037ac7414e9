using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>A message outside Raft by which members compare their states. The set of subclasses is closed.</summary>
/// <param name="group">The group.</param>
/// <param name="position">The attestation entry that specifies the slice.</param>
/// <param name="digest">The digest of the slice at that entry.</param>
public abstract class AttestationNotice(GroupId group, LogPosition position, ReadOnlyMemory<byte> digest)
{
    /// <summary>The group.</summary>
    public GroupId Group { get; } = group;

    /// <summary>The attestation entry that specifies the slice.</summary>
    public LogPosition Position { get; } = position;

    /// <summary>The digest of the slice at that entry, up to <see cref="SliceDigest.BytesMax"/> bytes.</summary>
    public ReadOnlyMemory<byte> Digest { get; } = digest;
}
