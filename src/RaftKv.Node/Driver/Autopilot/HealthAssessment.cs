using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Describes the cluster's health and any corrective action. A pure function of the leader's view of the members.</summary>
internal static class HealthAssessment
{
    /// <param name="members">All members, ordered by ID.</param>
    /// <param name="configuration">The configuration in effect.</param>
    /// <param name="wanted">The target number of voters, or 0 with manual membership.</param>
    public static ClusterHealth Of(IReadOnlyList<MemberView> members, Configuration configuration, int wanted)
    {
        int tolerated = Spare(members, configuration.Voters);
        if (configuration.IsJoint)
            tolerated = Math.Min(tolerated, Spare(members, configuration.VotersOutgoing));
        string activity = string.Join(' ', Findings(members, configuration.Voters.Length, wanted));
        return new ClusterHealth
        {
            FailuresTolerated = Math.Max(0, tolerated),
            Voters = configuration.Voters.Length,
            Absent = [.. members.Where(member => member.IsAbsent).Select(member => member.Id)],
            IsDegraded = activity.Length > 0,
            Activity = activity,
        };
    }

    private static int Spare(IReadOnlyList<MemberView> members, ReadOnlySpan<NodeId> voters)
    {
        int healthy = 0;
        foreach (MemberView member in members)
            healthy += member.IsHealthy && voters.Contains(member.Id) ? 1 : 0;
        return healthy - (voters.Length / 2 + 1);
    }

    private static IEnumerable<string> Findings(IReadOnlyList<MemberView> members, int voters, int wanted)
    {
        bool hasLearner = members.Any(member => member is { Kind: MemberKind.Learner, IsAbsent: false, IsStopping: false });
        string lost = wanted == 0 ? "restart or replace them"
            : hasLearner || voters > wanted ? "their votes move after ReplaceVoterAfter"
            : "no learner can take a vote, so start another replica";
        if (Named(members, member => member is { Votes: true, IsAbsent: true }) is { } absent)
            yield return $"Unreachable voters ({absent}): {lost}.";
        if (Named(members, member => member is { Votes: true, IsAbsent: false, IsStopping: true }) is { } stopping)
            yield return $"Voters that are shutting down: {stopping}.";
        if (Named(members, IsCatchingUp) is { } behind)
            yield return $"Catching up to take part in the quorum: {behind}.";
        if (voters < wanted)
            yield return $"Voters is {wanted}: learners are promoted once enough have caught up to make an odd number of voters.";
        if (Named(members, member => member is { Votes: false, IsAbsent: true }) is { } learners)
        {
            yield return $"Unreachable learners ({learners}): "
                + (wanted == 0 ? "restart or remove them." : "they are removed after RemoveMemberAfter.");
        }
    }

    private static bool IsCatchingUp(MemberView member) =>
        member is { IsAbsent: false, IsStopping: false } and ({ Votes: true, IsBehind: true } or { Kind: MemberKind.Joining });

    private static string? Named(IReadOnlyList<MemberView> members, Func<MemberView, bool> isMeant) =>
        members.Any(isMeant) ? MemberListText.Of(members.Where(isMeant).Select(member => member.Id)) : null;
}
