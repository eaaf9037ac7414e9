using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>One step of automatic membership: a configuration change or a leadership transfer.</summary>
/// <param name="Description">The action and its reason, as one sentence.</param>
internal sealed record MembershipDecision(string Description)
{
    public IReadOnlyList<NodeId> MembersToPromote { get; init; } = [];

    public IReadOnlyList<NodeId> MembersToDemote { get; init; } = [];

    public IReadOnlyList<NodeId> MembersToRemove { get; init; } = [];

    /// <summary>The target of a leadership transfer, or no node if the decision is a configuration change.</summary>
    public NodeId LeadershipTransferTarget { get; init; }

    public MemberChange[] ToMemberChanges() =>
    [
        .. MembersToPromote.Select(member => new MemberChange(MemberChangeKind.AddVoter, member)),
        .. MembersToDemote.Select(member => new MemberChange(MemberChangeKind.AddLearner, member)),
        .. MembersToRemove.Select(member => new MemberChange(MemberChangeKind.Remove, member)),
    ];
}
