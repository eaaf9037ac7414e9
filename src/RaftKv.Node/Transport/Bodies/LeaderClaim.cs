using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The statement that the sender leads group 0, and that the group has recorded a disk for a member.</summary>
/// <param name="Member">The member to which the statement is sent.</param>
/// <param name="Incarnation">The incarnation that the group has recorded for it.</param>
/// <remarks>It is sent as an extra row of a statement, under a number that no group has.</remarks>
internal readonly record struct LeaderClaim(NodeId Member, long Incarnation)
{
    private static readonly GroupId PseudoGroup = new((1L << 62) + 3);

    public GroupIdentityInfo EncodeAsGroupIdentity() => new(PseudoGroup, Member.Value, Incarnation);

    /// <summary>Whether a statement claims a member.</summary>
    public static bool Claims(MemberIdentityInfo identityInfo, NodeId member) =>
        identityInfo.Groups.Any(row => row.Group == PseudoGroup && row.Identity == member.Value);
}
