using System.Globalization;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Simulator.Floods;
using RaftKv.Simulator.Workloads;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator;

/// <summary>The simulation of the whole product: <see cref="KeyValueWorkload"/> together with any subset of the application's workloads.</summary>
public static class StoreSimulation
{
    private const double LongShare = 0.1;
    private const double ApplicationShare = 0.25;
    private const double OrderlyShare = 0.07;
    private const double PeersShare = 0.62;
    private const double LeaseReadsShare = 0.15;

    // The share of the scenarios without application workloads that get a WritePatternWorkload.
    private const double PatternShare = 0.06;

    // The share of the remaining scenarios that are replaced by QuotaScenarios, with the quota and many other workloads.
    private const double QuotaShare = 0.2;

    // The share of the plain scenarios, which have only the key-value workload, that are replaced by RareCombinations.
    private const double CombinationShare = 0.08;

    // The share of the scenarios with a step that forces a new cluster. It takes effect in about a quarter of them.
    private const double ForcedShare = 0.25;

    // The share of the plain scenarios that are replaced by floods without other faults.
    private const double FloodsAloneShare = 0.04;

    // The share of the remaining plain scenarios that are replaced by PlacementScenarios.
    private const double PlacementShare = 0.08;

    // The share of the other scenarios that get floods, if their checks allow overload.
    private const double FloodShare = 0.08;

    private static readonly WorkloadKind[] Kinds =
    [
        new("jobs", JobWorkload.Draw, static (app, settings) => new JobWorkload(app, settings)),
        new("queues", QueueWorkload.Draw, static (app, _) => new QueueWorkload(app)),
        new("expiry", ExpiryWorkload.Draw, static (app, _) => new ExpiryWorkload(app)),
        new("locks", LockWorkload.Draw, static (app, _) => new LockWorkload(app)),
        new("feeds", FeedWorkload.Draw, static (app, settings) => new FeedWorkload(app, settings)),
        new("ranges", RangeWorkload.Draw, static (app, _) => new RangeWorkload(app)),
        new("barriers", BarrierWorkload.Draw, static (app, _) => new BarrierWorkload(app)),
        new("semaphores", SemaphoreWorkload.Draw, static (app, _) => new SemaphoreWorkload(app)),
        new("objects", AccountWorkload.Draw, static (app, settings) => new AccountWorkload(app, settings)),
        new("quota", QuotaWorkload.Draw, static (app, _) => new QuotaWorkload(app)),
        new("updates", UpdateWorkload.Draw, static (app, _) => new UpdateWorkload(app)),
        new("elections", ElectionWorkload.Draw, static (app, _) => new ElectionWorkload(app)),
        new("drains", DrainWorkload.Draw, static (app, _) => new DrainWorkload(app)),
        new("partitions", PartitionWorkload.Draw, static (app, _) => new PartitionWorkload(app)),
        new("queue-groups", QueueGroupWorkload.Draw, static (app, _) => new QueueGroupWorkload(app)),
    ];

    private static readonly WorkloadKind PatternKind =
        new("patterns", WritePatternWorkload.Draw, static (app, settings) => new WritePatternWorkload(app, settings));

    /// <summary>Draws, runs and shrinks the scenarios.</summary>
    public static Simulation Runner { get; } = CreateRunner(census: null);

    /// <summary>Like <see cref="Runner"/>, but counts every run in a census.</summary>
    public static Simulation CreateRunner(CheckerCensus? census) =>
        new(static () => CreateWorkload(coverage: null)) { CustomScenarioGenerator = Draw, OnRunEnded = result => census?.Add(result) };

    /// <summary>Returns a seed's scenario with only the key-value workload, which is the cheapest way to test the layers below.</summary>
    public static Scenario DrawKeyValue(ulong seed) => ScenarioGenerator.Generate(seed, new KeyValueWorkload());

    /// <summary>Returns the scenario of a seed.</summary>
    public static Scenario Draw(ulong seed) =>
        CopyWorkload.AddTo(PrefixWorkload.AddTo(ApplicationFaultScenarios.Add(DrawWithoutThrows(seed), isForced: false)));

    private static Scenario DrawWithoutThrows(ulong seed)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork("combinations");
        Scenario scenario = DrawFaultsAndWorkloads(seed);
        bool isPlain = !IsLong(seed) && !IsOrderly(seed) && !Kinds.Append(PatternKind).Any(kind => HasWorkload(scenario, kind.Name));
        if (isPlain && random.Fork("floods alone").Chance(FloodsAloneShare))
            return FloodScenarios.DrawAlone(seed);
        if (isPlain && !ForcesCluster(seed) && random.Fork("placement").Chance(PlacementShare))
            return PlacementScenarios.Draw(seed);
        scenario = isPlain && random.Chance(CombinationShare)
            ? RareCombinations.Draw(seed, RareCombinations.Names[random.Next(RareCombinations.Names.Length)])
            : DrawSettings(scenario);
        if (random.Fork("floods").Chance(FloodShare))
            scenario = FloodScenarios.Add(scenario);
        return ForcesCluster(seed) ? AddForcedCluster(scenario) : scenario;
    }

    /// <summary>
    /// Returns a seed's scenario for one of the <see cref="RareCombinations"/>, for <c>forced</c> with a forced new cluster, for <c>throws</c>
    /// with application code that throws, for <c>placement</c> with <see cref="PlacementScenarios"/>,
    /// or for <c>floods</c> and <c>floods-alone</c> with <see cref="FloodScenarios"/>.
    /// </summary>
    internal static Scenario DrawCombination(ulong seed, string name) => name switch
    {
        "forced" => AddForcedCluster(DrawSettings(DrawFaultsAndWorkloads(seed))),
        "throws" => ApplicationFaultScenarios.Add(DrawWithoutThrows(seed), isForced: true),
        "floods" => FloodScenarios.Add(DrawSettings(DrawFaultsAndWorkloads(seed))),
        "placement" => PlacementScenarios.Draw(seed),
        "floods-alone" => FloodScenarios.DrawAlone(seed),
        _ => RareCombinations.Draw(seed, name),
    };

    /// <summary>Whether a scenario has loggers and listeners that throw.</summary>
    public static bool HasThrowingObservers(Scenario scenario) =>
        scenario.Steps.Any(static step => step.Words.StartsWith("throw logger", StringComparison.Ordinal));

    /// <summary>Whether a seed's scenario has a step that forces a new cluster.</summary>
    public static bool ForcesCluster(ulong seed) => new SplittableRandom(seed).Fork("forced").Chance(ForcedShare);

    /// <summary>Whether a seed's scenario is an orderly deployment with <c>Peers</c>.</summary>
    public static bool IsOrderly(ulong seed) => !IsLong(seed) && new SplittableRandom(seed).Fork("order").Chance(OrderlyShare);

    /// <summary>Whether a scenario's replicas find each other with <c>Peers</c>.</summary>
    public static bool UsesPeers(Scenario scenario) => scenario.Peers is not null;

    private static Scenario DrawSettings(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("settings");
        // RareCombinations has these settings for the scenarios with lasting conditions.
        if (scenario.RequiresProgress)
            return scenario;
        if (scenario.Peers is null)
            scenario = random.Chance(PeersShare) ? PeersScenarios.UsePeers(scenario) : GrowSoleMember(scenario, random);
        return random.Chance(LeaseReadsShare) ? UseLeaseReads(scenario) : scenario;
    }

    // The step does nothing unless the member that it is sent to works, and the survivor is undamaged.
    private static Scenario AddForcedCluster(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("survivor");
        long atMicros = (scenario.RunMicros / 4) + random.Next(scenario.RunMicros * 3 / 4);
        return scenario.WithAdded([new(atMicros, $"do f0 {1 + random.Next(scenario.Members)} force {1 + random.Next(scenario.Members)}")]);
    }

    private static Scenario DrawFaultsAndWorkloads(ulong seed)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork("application");
        (bool isLong, bool isOrderly) = (IsLong(seed), IsOrderly(seed));
        Scenario scenario = isLong ? LongScenarios.Draw(seed) : isOrderly ? PeersScenarios.DrawOrderly(seed) : DrawKeyValue(seed);
        // RareCombinations has these workloads for the scenarios with a witness.
        if (scenario.Steps.Any(static step => step.Words == "witness"))
            return scenario;
        // The first build has no leases, which nearly all of these workloads need.
        if (!isLong && scenario.Build == SimulatedBuildCatalog.FirstBuild)
            return scenario;
        bool isForQuota = !isLong && !isOrderly && !random.Chance(ApplicationShare);
        if (isForQuota && (scenario.RequiresProgress || !random.Chance(QuotaShare)))
            return !scenario.RequiresProgress && random.Chance(PatternShare) ? AddWritePattern(scenario, random) : scenario;
        if (isForQuota)
            scenario = QuotaScenarios.Draw(seed);
        return AddWorkloads(scenario, random, share: !isForQuota && random.Chance(0.6) ? 0.25 : 0.6, required: isForQuota ? "quota" : null);
    }

    /// <summary>Adds the required workload, and each of the others with a probability.</summary>
    internal static Scenario AddWorkloads(Scenario scenario, SplittableRandom random, double share, string? required = null)
    {
        List<ScenarioStep> steps = [];
        foreach (WorkloadKind kind in Kinds)
        {
            SplittableRandom workloadRandom = random.Fork(kind.Name);
            if (workloadRandom.Chance(share) || kind.Name == required)
                kind.Draw(new WorkloadPlan(kind.Name, scenario, workloadRandom, steps));
        }
        // The workloads' settings come first, because a store takes its options when the first action opens it.
        return scenario.With([.. steps.Concat(scenario.Steps).OrderBy(static step => step.AtMicros)]);
    }

    internal static Scenario AddWritePattern(Scenario scenario, SplittableRandom random)
    {
        List<ScenarioStep> steps = [];
        PatternKind.Draw(new WorkloadPlan(PatternKind.Name, scenario, random, steps));
        Scenario extended = scenario.With([.. steps, .. scenario.Steps]);
        extended.CacheBytes = WritePatternWorkload.CacheBytes;
        // One batch is larger than the bound on the history.
        extended.StoreFeatures &= ~StoreFeatures.BoundedHistory;
        return extended;
    }

    // A single member grows to three, loses its disk, and restarts with settings that list only itself.
    private static Scenario GrowSoleMember(Scenario scenario, SplittableRandom random)
    {
        if (scenario.Members > 1 || random.Chance(0.4))
            return scenario;
        IEnumerable<ScenarioStep> steps = ((string[])["come", "come", "wipe 1", "start 1"])
            .Select((words, index) => new ScenarioStep((index + 1) * scenario.RunMicros / 5, words));
        return scenario.With([.. scenario.Steps.Concat(steps).OrderBy(static step => step.AtMicros)]);
    }

    // Reads under a lease are correct only if no clock runs 20 % faster than another. So ticks take 91 to 108 % of their time, and none is skipped.
    internal static Scenario UseLeaseReads(Scenario scenario)
    {
        Scenario changed = scenario.With(
        [
            .. from step in scenario.Steps
               let words = step.Words.Split(' ')
               where words[0] != "jump"
               select words is ["clock", var member, var percent]
                   ? step with { Words = $"clock {member} {Math.Clamp(int.Parse(percent, CultureInfo.InvariantCulture), 91, 108)}" }
                   : step,
        ]);
        changed.LeaseReads = true;
        return changed;
    }

    /// <summary>Whether a seed's scenario is one of the <see cref="LongScenarios"/>.</summary>
    public static bool IsLong(ulong seed) => new SplittableRandom(seed).Fork("length").Chance(LongShare);

    /// <summary>Whether a scenario has a workload, such as <c>jobs</c>.</summary>
    public static bool HasWorkload(Scenario scenario, string workload) =>
        scenario.Steps.Any(step => step.Words.Contains($" app {workload} on", StringComparison.Ordinal));

    internal static bool HasFeatureWorkloads(Scenario scenario) => Kinds.Any(kind => HasWorkload(scenario, kind.Name));

    internal static KeyValueWorkload CreateWorkload(FeatureCoverage? coverage)
    {
        KeyValueWorkload workload = new();
        workload.Application = new SimulatedApplication(
            workload,
            [.. Kinds, PatternKind, ApplicationFaultScenarios.DecoratorKind, FloodScenarios.Kind, PrefixWorkload.Kind, CopyWorkload.Kind],
            coverage);
        return workload;
    }
}
