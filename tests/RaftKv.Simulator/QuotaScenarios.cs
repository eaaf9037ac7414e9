using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator;

/// <summary>
/// Draws short scenarios for a tight quota. A store is full only briefly, and under many faults it never fills. So these scenarios have few faults,
/// and everything happens within a few seconds after the first election.
/// </summary>
internal static class QuotaScenarios
{
    /// <summary>The time by which a healthy cluster has elected a leader and activated its format.</summary>
    public const long StartupMicros = 2_000_000;

    private const long ActiveMicros = 2_500_000;
    private const int MemberCount = 3;

    // Each of these is the only or the main cause of a row in the table of pairs.
    private static readonly string[] FrequentFaults = ["clock", "come", "demote", "distort", "downgrade", "memory", "pause", "slow"];

    public static Scenario Draw(ulong seed)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork("quota");
        KeyValueWorkload workload = new();
        Scenario ordinary = workload.ExtendScenario(ScenarioGenerator.Generate(seed, workload, new SwarmOptions
        {
            Members = MemberCount,
            RunMicros = ActiveMicros,
            ActionsPerSecond = 10,
            Build = SimulatedBuildCatalog.LastBuild,
            AttestationTicks = random.Chance(0.2) ? 0 : 1 + random.Next(5),
            FaultsPerSecond = ScenarioGenerator.FaultNames.Where(fault => random.Chance(FrequentFaults.Contains(fault) ? 0.5 : 0.06))
                .ToDictionary(static fault => fault, static _ => 0.7),
        }));
        // This step does nothing in a scenario without backups.
        ScenarioStep restore = new(1 + random.Next(ActiveMicros - 1), $"do t0 {1 + random.Next(MemberCount)} backup check");
        // The steps at time 0 are the workloads' settings.
        IEnumerable<ScenarioStep> delayed = ordinary.Steps.Append(restore)
            .Select(static step => step.AtMicros == 0 ? step : step with { AtMicros = StartupMicros + step.AtMicros });
        return ordinary.With(StartupMicros + ActiveMicros, [.. delayed.OrderBy(static step => step.AtMicros)]);
    }
}
