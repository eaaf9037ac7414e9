namespace RaftKv.Diagnostics;

/// <summary>Derives findings from a cluster's diagnostic data, as a pure function. Both <c>raftkv doctor</c> and the console use it.</summary>
internal static class ClusterDiagnoser
{
    /// <summary>The minimum age of the earlier sample for the lag check. A healthy member never lags by this much.</summary>
    public static readonly TimeSpan LagSampleInterval = TimeSpan.FromSeconds(3);

    /// <summary>The findings, critical ones first.</summary>
    /// <param name="facts">The current diagnostic data.</param>
    /// <param name="earlierFacts">A sample that is at least <see cref="LagSampleInterval"/> older. If it is null, the lag check is skipped.</param>
    public static IReadOnlyList<Finding> Evaluate(ClusterFacts facts, ClusterFacts? earlierFacts) =>
    [
        .. AvailabilityChecks.Run(facts, earlierFacts).Concat(StorageChecks.Run(facts)).Concat(CertificateAndBackupChecks.Run(facts))
            .Concat(ReplicatedObjectChecks.Run(facts)).Concat(ZoneChecks.Run(facts)).Concat(LiveSettingChecks.Run(facts))
            .OrderBy(static finding => !finding.IsCritical),
    ];

    /// <summary>Whether the absence of findings proves that the cluster is healthy. If not, the caller needs another sample.</summary>
    /// <remarks>Under load, some member always lags slightly. Only an earlier sample shows whether the lag persists.</remarks>
    public static bool CanConfirmHealthy(ClusterFacts facts, ClusterFacts? earlierFacts) =>
        facts.FindLeader() is not null && facts.Members.All(member => facts.FactsOf(member.Id) is not null) && !HasReducedFaultTolerance(facts)
        && (earlierFacts?.FindLeader() is not null || facts.Members.All(member => AvailabilityChecks.EntriesBehind(facts, facts, member.Id) == 0));

    // The leader updates the fault tolerance once per tick, so the value may not yet include a member that has just caught up.
    private static bool HasReducedFaultTolerance(ClusterFacts facts) =>
        facts.FindHealth()?.FailuresTolerated < (facts.Members.Count(static member => member.Votes) - 1) / 2;
}
