using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The age and revision of a member's data, which an operator needs in order to choose between two clusters.</summary>
/// <param name="SinceSeconds">When the directory was first used, in Unix time, or 0 if unknown.</param>
/// <param name="Count">The state machine's revision, or the index of the last applied entry.</param>
/// <param name="IsRevision">Whether the count is a revision.</param>
/// <remarks>It is sent as an extra row of a statement, under a number that no group has, so that earlier builds ignore it.</remarks>
internal readonly record struct MemberHistory(long SinceSeconds, long Count, bool IsRevision)
{
    private const long RevisionRow = (1L << 62) + 1;
    private const long EntryRow = (1L << 62) + 2;

    public GroupIdentityInfo ToRow() => new(new GroupId(IsRevision ? RevisionRow : EntryRow), SinceSeconds, Count);

    /// <summary>Extracts the history from a statement. Returns null for earlier builds.</summary>
    public static MemberHistory? Of(MemberIdentityInfo identityInfo) =>
        identityInfo.Groups is [.., { Group.Value: RevisionRow or EntryRow } row]
            ? new MemberHistory(row.Identity, row.Incarnation, row.Group.Value == RevisionRow)
            : null;
}
