namespace RaftKv.Diagnostics;

/// <summary>What is wrong with a cluster: a pure function of its facts. <c>raftkv doctor</c> and the console both show it.</summary>
internal static class Diagnosis
{
    /// <summary>How much older the earlier facts must be. A member that keeps up is never behind by so much.</summary>
    public static readonly TimeSpan LagInterval = TimeSpan.FromSeconds(3);

    /// <summary>The findings, critical ones first.</summary>
    /// <param name="facts">How the cluster is.</param>
    /// <param name="earlier">How it was <see cref="LagInterval"/> or more before; without that, lag is not judged.</param>
    public static IReadOnlyList<Finding> Of(ClusterFacts facts, ClusterFacts? earlier) =>
    [
        .. AvailabilityChecks.Run(facts, earlier).Concat(StorageChecks.Run(facts)).Concat(UpkeepChecks.Run(facts)).Concat(ObjectChecks.Run(facts))
            .OrderBy(static finding => !finding.IsCritical),
    ];

    /// <summary>Whether facts without findings show a healthy cluster. If not, a later look is needed.</summary>
    /// <remarks>Under load some member is always a little behind, and only earlier facts show whether that lasts.</remarks>
    public static bool IsConclusive(ClusterFacts facts, ClusterFacts? earlier) =>
        facts.FindLeader() is not null && facts.Members.All(member => facts.AnswerOf(member.Id) is not null) && !HasReducedTolerance(facts)
        && (earlier?.FindLeader() is not null || facts.Members.All(member => AvailabilityChecks.EntriesBehind(facts, facts, member.Id) == 0));

    // The leader assesses its members once per tick, so it may not yet count one that has just caught up.
    private static bool HasReducedTolerance(ClusterFacts facts) =>
        facts.FindHealth()?.FailuresTolerated < (facts.Members.Count(static member => member.Votes) - 1) / 2;
}
