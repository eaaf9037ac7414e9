namespace RaftKv.Raft.Membership;

/// <summary>The disk identity under which a member was admitted.</summary>
/// <param name="Node">The member.</param>
/// <param name="Incarnation">A random number chosen when the member's disk was formatted. It is never 0.</param>
public readonly record struct MemberIncarnation(NodeId Node, long Incarnation)
{
    /// <summary>Returns the member ID and the incarnation, separated by a colon.</summary>
    public override string ToString() => string.Create(System.Globalization.CultureInfo.InvariantCulture, $"{Node}:{Incarnation}");
}
