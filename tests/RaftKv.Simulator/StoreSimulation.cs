using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Simulator.Workloads;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator;

/// <summary>The simulation of the whole product: <see cref="KeyValueWorkload"/> together with any subset of the application's workloads.</summary>
public static class StoreSimulation
{
    private const double LongShare = 0.1;
    private const double ApplicationShare = 0.25;

    // The share of the remaining scenarios that are replaced by QuotaScenarios, with the quota and many other workloads.
    private const double QuotaShare = 0.2;

    private static readonly WorkloadKind[] Kinds =
    [
        new("jobs", JobWorkload.Draw, static (app, settings) => new JobWorkload(app, settings)),
        new("queues", QueueWorkload.Draw, static (app, _) => new QueueWorkload(app)),
        new("expiry", ExpiryWorkload.Draw, static (app, _) => new ExpiryWorkload(app)),
        new("locks", LockWorkload.Draw, static (app, _) => new LockWorkload(app)),
        new("ranges", RangeWorkload.Draw, static (app, _) => new RangeWorkload(app)),
        new("barriers", BarrierWorkload.Draw, static (app, _) => new BarrierWorkload(app)),
        new("semaphores", SemaphoreWorkload.Draw, static (app, _) => new SemaphoreWorkload(app)),
        new("objects", AccountWorkload.Draw, static (app, _) => new AccountWorkload(app)),
        new("quota", QuotaWorkload.Draw, static (app, _) => new QuotaWorkload(app)),
        new("updates", UpdateWorkload.Draw, static (app, _) => new UpdateWorkload(app)),
    ];

    /// <summary>Draws, runs and shrinks the scenarios.</summary>
    public static Simulation Runner { get; } = new(static () => CreateWorkload(coverage: null)) { CustomScenarioGenerator = Draw };

    /// <summary>Returns a seed's scenario with only the key-value workload, which is the cheapest way to test the layers below.</summary>
    public static Scenario DrawKeyValue(ulong seed) => ScenarioGenerator.Generate(seed, new KeyValueWorkload());

    /// <summary>Returns the scenario of a seed.</summary>
    public static Scenario Draw(ulong seed)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork("application");
        bool isLong = IsLong(seed);
        Scenario scenario = isLong ? LongScenarios.Draw(seed) : DrawKeyValue(seed);
        // These workloads run on every member, but a witness refuses requests.
        if (scenario.Steps.Any(static step => step.Words == "witness"))
            return scenario;
        // The first build has no leases, which nearly all of these workloads need.
        if (!isLong && scenario.Build == SimulatedBuildCatalog.FirstBuild)
            return scenario;
        bool isForQuota = !isLong && !random.Chance(ApplicationShare);
        if (isForQuota && (scenario.RequiresProgress || !random.Chance(QuotaShare)))
            return scenario;
        if (isForQuota)
            scenario = QuotaScenarios.Draw(seed);
        double share = !isForQuota && random.Chance(0.6) ? 0.25 : 0.6;
        List<ScenarioStep> steps = [];
        foreach (WorkloadKind kind in Kinds)
        {
            SplittableRandom workloadRandom = random.Fork(kind.Name);
            if (workloadRandom.Chance(share) || (isForQuota && kind.Name == "quota"))
                kind.Draw(new WorkloadPlan(kind.Name, scenario, workloadRandom, steps));
        }
        // The workloads' settings come first, because a store takes its options when the first action opens it.
        return scenario.With([.. steps.Concat(scenario.Steps).OrderBy(static step => step.AtMicros)]);
    }

    /// <summary>Whether a seed's scenario is one of the <see cref="LongScenarios"/>.</summary>
    public static bool IsLong(ulong seed) => new SplittableRandom(seed).Fork("length").Chance(LongShare);

    /// <summary>Whether a scenario has a workload, such as <c>jobs</c>.</summary>
    public static bool HasWorkload(Scenario scenario, string workload) =>
        scenario.Steps.Any(step => step.Words.Contains($" app {workload} on", StringComparison.Ordinal));

    internal static KeyValueWorkload CreateWorkload(FeatureCoverage? coverage)
    {
        KeyValueWorkload workload = new();
        workload.Application = new SimulatedApplication(workload, Kinds, coverage);
        return workload;
    }
}
