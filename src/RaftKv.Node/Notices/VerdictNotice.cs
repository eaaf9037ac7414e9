using RaftKv.Node.Driver;
using RaftKv.Raft;

namespace RaftKv.Node.Notices;

/// <summary>The majority's digest, which the leader sends to a member. The majority is counted among the voters that store data.</summary>
/// <param name="group">The group.</param>
/// <param name="position">The attestation entry that specifies the slice.</param>
/// <param name="digest">The majority's digest; not empty.</param>
internal sealed class VerdictNotice(GroupId group, LogPosition position, ReadOnlyMemory<byte> digest)
    : AttestationNotice(group, position, digest);
