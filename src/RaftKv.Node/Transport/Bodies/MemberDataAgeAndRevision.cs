using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The age and revision of a member's data, which an operator needs in order to choose between two clusters.</summary>
/// <param name="CreatedAtUnixSeconds">When the directory was first used, in Unix time, or 0 if unknown.</param>
/// <param name="RevisionOrIndex">The state machine's revision, or the index of the last applied entry.</param>
/// <param name="IsRevision">Whether the count is a revision.</param>
/// <remarks>It is sent as an extra row of a statement, under a number that no group has.</remarks>
internal readonly record struct MemberDataAgeAndRevision(long CreatedAtUnixSeconds, long RevisionOrIndex, bool IsRevision)
{
    private const long RevisionPseudoGroupId = (1L << 62) + 1;
    private const long LogIndexPseudoGroupId = (1L << 62) + 2;

    public GroupIdentityInfo EncodeAsGroupIdentity() =>
        new(new GroupId(IsRevision ? RevisionPseudoGroupId : LogIndexPseudoGroupId), CreatedAtUnixSeconds, RevisionOrIndex);

    /// <summary>Extracts the history from a statement. Returns null if it has none.</summary>
    public static MemberDataAgeAndRevision? FromIdentityInfo(MemberIdentityInfo identityInfo) =>
        identityInfo.Groups is [.., { Group.Value: RevisionPseudoGroupId or LogIndexPseudoGroupId } pseudoGroup]
            ? new MemberDataAgeAndRevision(pseudoGroup.Identity, pseudoGroup.Incarnation, pseudoGroup.Group.Value == RevisionPseudoGroupId)
            : null;
}
