using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>Describes the cluster's health and any corrective action. A pure function of the leader's view of the members.</summary>
internal static class ClusterHealthEvaluator
{
    /// <param name="members">All members, ordered by ID.</param>
    /// <param name="configuration">The configuration in effect.</param>
    /// <param name="targetVoterCount">The target number of voters, or 0 with manual membership.</param>
    public static ClusterHealth Evaluate(IReadOnlyList<MemberHealth> members, Configuration configuration, int targetVoterCount)
    {
        int failuresTolerated = FailuresTolerated(members, configuration.Voters);
        if (configuration.IsJoint)
            failuresTolerated = Math.Min(failuresTolerated, FailuresTolerated(members, configuration.VotersOutgoing));
        bool isSound = configuration.Voters.Length >= targetVoterCount && !HasTroubledMember(members);
        string problemsText = isSound ? "" : string.Join(' ', DescribeProblems(members, configuration.Voters.Length, targetVoterCount));
        return new ClusterHealth
        {
            FailuresTolerated = Math.Max(0, failuresTolerated),
            Voters = configuration.Voters.Length,
            Absent = isSound ? [] : [.. members.Where(member => member.IsUnreachable).Select(member => member.Id)],
            IsDegraded = problemsText.Length > 0,
            Activity = problemsText,
        };
    }

    private static int FailuresTolerated(IReadOnlyList<MemberHealth> members, ReadOnlySpan<NodeId> voters)
    {
        int healthyVoterCount = 0;
        foreach (MemberHealth member in members)
            healthyVoterCount += member.IsHealthy && voters.Contains(member.Id) ? 1 : 0;
        return healthyVoterCount - (voters.Length / 2 + 1);
    }

    // Saves the allocations of DescribeProblems in the usual case, because a host may lead thousands of groups.
    private static bool HasTroubledMember(IReadOnlyList<MemberHealth> members) =>
        members.Any(static member => member.IsUnreachable || member.IsStopping || IsCatchingUp(member));

    private static IEnumerable<string> DescribeProblems(IReadOnlyList<MemberHealth> members, int voterCount, int targetVoterCount)
    {
        bool hasLearner = members.Any(member => member is { Kind: MemberKind.Learner, IsUnreachable: false, IsStopping: false });
        string advice = targetVoterCount == 0 ? "restart or replace them"
            : hasLearner || voterCount > targetVoterCount ? "their votes move after ReplaceVoterAfter"
            : "no learner can take a vote, so start another replica";
        if (FormatMatchingMembers(members, member => member is { HasVote: true, IsUnreachable: true }) is { } unreachableVoters)
            yield return $"Unreachable voters ({unreachableVoters}): {advice}.";
        if (FormatMatchingMembers(members, member => member is { HasVote: true, IsUnreachable: false, IsStopping: true }) is { } stoppingVoters)
            yield return $"Voters that are shutting down: {stoppingVoters}.";
        if (FormatMatchingMembers(members, IsCatchingUp) is { } laggingMembers)
            yield return $"Catching up to take part in the quorum: {laggingMembers}.";
        if (voterCount < targetVoterCount)
            yield return $"Voters is {targetVoterCount}: learners are promoted once enough have caught up to make an odd number of voters.";
        if (FormatMatchingMembers(members, member => member is { HasVote: false, IsUnreachable: true }) is { } unreachableLearners)
        {
            yield return $"Unreachable learners ({unreachableLearners}): "
                + (targetVoterCount == 0 ? "restart or remove them." : "they are removed after RemoveMemberAfter.");
        }
    }

    private static bool IsCatchingUp(MemberHealth member) =>
        member is { IsUnreachable: false, IsStopping: false } and ({ HasVote: true, IsBehind: true } or { Kind: MemberKind.Joining });

    private static string? FormatMatchingMembers(IReadOnlyList<MemberHealth> members, Func<MemberHealth, bool> predicate) =>
        members.Any(predicate) ? MemberListFormatter.Format(members.Where(predicate).Select(member => member.Id)) : null;
}
