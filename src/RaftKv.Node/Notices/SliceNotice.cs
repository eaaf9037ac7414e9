using RaftKv.Node.Driver;
using RaftKv.Raft;

namespace RaftKv.Node.Notices;

/// <summary>A member's digest of a slice, sent to the leader. The digest is empty if the member cannot read its state.</summary>
/// <param name="group">The group.</param>
/// <param name="position">The attestation entry that specifies the slice.</param>
/// <param name="incarnation">The member's incarnation.</param>
/// <param name="digest">The member's digest.</param>
internal sealed class SliceNotice(GroupId group, LogPosition position, long incarnation, ReadOnlyMemory<byte> digest)
    : AttestationNotice(group, position, digest)
{
    /// <summary>The member's incarnation, which identifies its disk.</summary>
    public long Incarnation { get; } = incarnation;
}
