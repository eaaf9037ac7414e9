using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Describes the cluster's health and any corrective action. A pure function of the leader's view of the members.</summary>
internal static class ClusterHealthEvaluator
{
    /// <param name="members">All members, ordered by ID.</param>
    /// <param name="configuration">The configuration in effect.</param>
    /// <param name="targetVoters">The target number of voters, or 0 with manual membership.</param>
    public static ClusterHealth Evaluate(IReadOnlyList<MemberHealth> members, Configuration configuration, int targetVoters)
    {
        int tolerated = FailuresTolerated(members, configuration.Voters);
        if (configuration.IsJoint)
            tolerated = Math.Min(tolerated, FailuresTolerated(members, configuration.VotersOutgoing));
        string activity = string.Join(' ', DescribeProblems(members, configuration.Voters.Length, targetVoters));
        return new ClusterHealth
        {
            FailuresTolerated = Math.Max(0, tolerated),
            Voters = configuration.Voters.Length,
            Absent = [.. members.Where(member => member.IsUnreachable).Select(member => member.Id)],
            IsDegraded = activity.Length > 0,
            Activity = activity,
        };
    }

    private static int FailuresTolerated(IReadOnlyList<MemberHealth> members, ReadOnlySpan<NodeId> voters)
    {
        int healthy = 0;
        foreach (MemberHealth member in members)
            healthy += member.IsHealthy && voters.Contains(member.Id) ? 1 : 0;
        return healthy - (voters.Length / 2 + 1);
    }

    private static IEnumerable<string> DescribeProblems(IReadOnlyList<MemberHealth> members, int voters, int targetVoters)
    {
        bool hasLearner = members.Any(member => member is { Kind: MemberKind.Learner, IsUnreachable: false, IsStopping: false });
        string advice = targetVoters == 0 ? "restart or replace them"
            : hasLearner || voters > targetVoters ? "their votes move after ReplaceVoterAfter"
            : "no learner can take a vote, so start another replica";
        if (ListMatching(members, member => member is { HasVote: true, IsUnreachable: true }) is { } absent)
            yield return $"Unreachable voters ({absent}): {advice}.";
        if (ListMatching(members, member => member is { HasVote: true, IsUnreachable: false, IsStopping: true }) is { } stopping)
            yield return $"Voters that are shutting down: {stopping}.";
        if (ListMatching(members, IsCatchingUp) is { } behind)
            yield return $"Catching up to take part in the quorum: {behind}.";
        if (voters < targetVoters)
            yield return $"Voters is {targetVoters}: learners are promoted once enough have caught up to make an odd number of voters.";
        if (ListMatching(members, member => member is { HasVote: false, IsUnreachable: true }) is { } learners)
        {
            yield return $"Unreachable learners ({learners}): "
                + (targetVoters == 0 ? "restart or remove them." : "they are removed after RemoveMemberAfter.");
        }
    }

    private static bool IsCatchingUp(MemberHealth member) =>
        member is { IsUnreachable: false, IsStopping: false } and ({ HasVote: true, IsBehind: true } or { Kind: MemberKind.Joining });

    private static string? ListMatching(IReadOnlyList<MemberHealth> members, Func<MemberHealth, bool> predicate) =>
        members.Any(predicate) ? MemberListFormatter.Format(members.Where(predicate).Select(member => member.Id)) : null;
}
