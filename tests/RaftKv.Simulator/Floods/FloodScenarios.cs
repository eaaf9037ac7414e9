using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator.Floods;

/// <summary>Draws floods, and the limits on links and disks that let a few megabytes overload a cluster.</summary>
internal static class FloodScenarios
{
    private const long Second = FeatureWorkload.Second;
    private const long StartMicros = 5 * Second;

    // A flood, the wait for its lease or lock, and the timeout of its last calls.
    private const long ActiveMicros = 14 * Second;

    private static readonly FloodKind[] AllKinds = Enum.GetValues<FloodKind>();
    private static readonly FloodKind[] KindsWithValues = [.. AllKinds.TakeWhile(static kind => kind != FloodKind.Grant)];

    public static WorkloadKind Kind { get; } = new("floods", DrawBesideFaults, static (app, settings) => new FloodWorkload(app, settings));

    /// <summary>Adds floods to a scenario, unless its checks demand that calls succeed in time, or that the store stays small.</summary>
    public static Scenario Add(Scenario scenario)
    {
        if (scenario.RequiresProgress || StoreSimulation.IsOrderly(scenario.Seed) || StoreSimulation.HasWorkload(scenario, "quota")
            || StoreSimulation.HasWorkload(scenario, "patterns"))
        {
            return scenario;
        }
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("floods");
        List<ScenarioStep> steps = [];
        Kind.Draw(new WorkloadPlan(Kind.Name, scenario, random, steps) { ClientPrefix = "flood" });
        long firstFloodMicros = steps.Where(static step => step.AtMicros > 0).Min(static step => step.AtMicros);
        // One large value exceeds the bound on the history.
        scenario.StoreFeatures &= ~StoreFeatures.BoundedHistory;
        return scenario.WithAdded([.. DrawLimits(random, scenario.Members, firstFloodMicros, random.Range(200_000, 1_000_000)), .. steps]);
    }

    /// <summary>Draws a scenario whose only fault is that one to three members get two to ten times the load that the cluster can carry.</summary>
    public static Scenario DrawAlone(ulong seed)
    {
        const int MemberCount = 3;
        SplittableRandom random = new SplittableRandom(seed).Fork("floods");
        int bytesPerSecond = random.Range(800_000, 1_200_000);
        List<ScenarioStep> steps =
        [
            new(0, $"do flood 1 app floods on alone {bytesPerSecond} {(random.Fork("budget").Chance(0.3) ? 64 : 1024)}"),
            // With a constant delay, messages keep their order, as on a TCP connection.
            new(0, "weather 0 0 0 0 100"),
            .. DrawLimits(random, MemberCount, atMicros: 0, bytesPerSecond),
            .. Enumerable.Range(1, MemberCount).Select(
                static member => new ScenarioStep(StartMicros - Second, $"do holder{member} {member} app floods hold 9000")),
        ];
        int floodedCount = 1 + random.Next(MemberCount);
        int millis = random.Chance(0.3) ? 0 : random.Range(1500, 3000);
        int bytes = bytesPerSecond * random.Range(6, 16) / floodedCount;
        for (int member = 1; member <= floodedCount; member++)
        {
            Flood large = DrawLargeCalls(random, bytes, millis);
            // Without an earlier call, the admission window may not know the unloaded latency.
            Flood first = large with { Count = 1, ValueBytes = FloodValue.BytesMin, Millis = 0 };
            if (random.Fork("first").Chance(0.5))
                steps.Add(new(StartMicros - (member * Second / 5), $"do first{member} {member} app floods send {first}"));
            steps.Add(new(StartMicros, $"do large{member} {member} app floods send {large}"));
            steps.Add(new(StartMicros - (2 * Second), $"do worker{member} {member} app floods replace 20"));
            Flood small = DrawSmallCalls(random, random.Range(300, 1200) / floodedCount);
            steps.Add(new(StartMicros + random.Next(Second), $"do small{member} {member} app floods send {small}"));
        }
        Scenario calm = ScenarioGenerator.Generate(seed, new KeyValueWorkload(), new SwarmOptions
        {
            Members = MemberCount,
            RunMicros = StartMicros + ActiveMicros,
            ActionsPerSecond = 1,
            Build = SimulatedBuildCatalog.LastBuild,
            FaultsPerSecond = new Dictionary<string, double>(),
        });
        // The workload's setting comes first, because a store takes its options when the first action opens it.
        return calm.With(steps).WithAdded(calm.Steps);
    }

    private static void DrawBesideFaults(WorkloadPlan plan)
    {
        SplittableRandom random = plan.Random;
        plan.Enable();
        for (int count = 1 + random.Next(2); count > 0; count--)
        {
            long atMicros = plan.DrawTime();
            plan.Add(atMicros, $"send {DrawLargeCalls(random, random.Range(500_000, 1_500_000), random.Chance(0.5) ? 0 : random.Next(1000))}");
            plan.Add(atMicros, $"send {DrawSmallCalls(random, random.Range(20, 150))}");
            plan.Add(atMicros, "replace 4");
        }
    }

    // Either the links or the disks are the bottleneck. The others are four times as fast.
    private static IEnumerable<ScenarioStep> DrawLimits(SplittableRandom random, int memberCount, long atMicros, int bytesPerSecond)
    {
        bool limitsLinks = random.Chance(0.65);
        for (int member = 1; member <= memberCount; member++)
        {
            yield return new(atMicros, $"bandwidth {member} {bytesPerSecond * (limitsLinks ? 1 : 4)}");
            yield return new(atMicros, $"throttle {member} {bytesPerSecond * (limitsLinks ? 4 : 1)}");
        }
    }

    private static Flood DrawLargeCalls(SplittableRandom random, int bytes, int millis)
    {
        int valueBytes = 12_000 << random.Next(3);
        return new Flood(KindsWithValues[random.Next(KindsWithValues.Length)], DrawCallers(random), bytes / valueBytes, valueBytes, millis);
    }

    private static Flood DrawSmallCalls(SplittableRandom random, int count)
    {
        FloodKind kind = AllKinds[random.Next(AllKinds.Length)];
        // A range returns up to a hundred large values.
        return new Flood(kind, DrawCallers(random), kind == FloodKind.Range ? 12 : count, FloodValue.BytesMin, random.Chance(0.5) ? 0 : 1000);
    }

    private static FloodCallers DrawCallers(SplittableRandom random) =>
        random.Chance(0.5) ? FloodCallers.Patient : random.Chance(0.5) ? FloodCallers.Canceling : FloodCallers.Retrying;
}
