using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node;

/// <summary>Derives a member's role from a configuration.</summary>
internal static class MemberKindResolver
{
    public static MemberKind Of(NodeId member, Configuration configuration)
    {
        if (configuration.IsWitness(member))
            return MemberKind.Witness;
        if (configuration.IsVoter(member))
            return MemberKind.Voter;
        return configuration.Joining.Contains(member) ? MemberKind.Joining : MemberKind.Learner;
    }
}
