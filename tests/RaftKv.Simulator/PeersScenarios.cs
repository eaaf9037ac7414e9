using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;

namespace RaftKv.Simulator;

/// <summary>Turns scenarios into deployments with <c>Peers</c>, and draws the orderly deployments that DeploymentChecker needs.</summary>
internal static class PeersScenarios
{
    private const long Second = 1_000_000;

    /// <summary>Returns a scenario with the same faults and actions, whose replicas use discovery, and are scaled and rolled out.</summary>
    public static Scenario UsePeers(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("peers");
        List<ScenarioStep> steps = [.. scenario.Steps];
        void Add(string words) => steps.Add(new ScenarioStep(random.Next(scenario.RunMicros), words));
        for (int count = random.Chance(0.5) ? 0 : 1 + random.Next(3); count > 0; count--)
            Add(DrawDiscoveryFaults(random));
        if (random.Chance(0.15))
            steps.Add(new ScenarioStep(0, DrawDiscoveryFaults(random)));
        if (random.Chance(0.2))
            Add($"stranger {random.Next(2)}");
        if (random.Chance(0.4))
            Add(((string[])["scale 1", "scale 2", "scale -1", "roll 0", "roll 1", "roll 1", "stopall"])[random.Next(7)]);
        Scenario deployed = scenario.With([.. steps.OrderBy(static step => step.AtMicros)]);
        deployed.Peers = DrawSettings(random, voters: scenario.Members < 3 ? 1 : scenario.Members == 5 && random.Chance(0.7) ? 5 : 3);
        return deployed;
    }

    /// <summary>Draws a scenario without faults, in which a few deployment steps follow each other.</summary>
    public static Scenario DrawOrderly(ulong seed)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork("orderly");
        (int voters, int stepCount) = (random.Chance(0.1) ? 5 : 3, 2 + random.Next(2));
        KeyValueWorkload workload = new();
        Scenario ordinary = workload.ExtendScenario(ScenarioGenerator.Generate(seed, workload, new SwarmOptions
        {
            Members = voters + (random.Chance(0.5) ? 0 : 1),
            RunMicros = 3 * Second,
            ActionsPerSecond = 5,
            Build = SimulatedBuildCatalog.LastBuild,
            FaultsPerSecond = new Dictionary<string, double>(),
        }));
        // Leave out the workloads' own faults. Those of the backup target would excuse a missing last backup.
        List<ScenarioStep> steps =
        [
            .. from step in ordinary.Steps
               where step.IsAction && step.Words.Split(' ') is not [_, _, _, "backup", "target" or "clock" or "archive", ..]
               select step with { AtMicros = step.AtMicros * 2 * stepCount },
        ];
        if (random.Chance(0.2))
            steps.Add(new ScenarioStep(0, DrawDiscoveryFaults(random)));
        if (random.Chance(0.3))
            steps.Add(new ScenarioStep(random.Next(6 * Second), $"stranger {random.Next(2)}"));
        for (int step = 0; step < stepCount; step++)
            steps.Add(new ScenarioStep(Second + (step * 5 * Second), DrawOrderlyStep(random, voters)));
        Scenario scenario = ordinary.With(stepCount * 6 * Second, [.. steps.OrderBy(static step => step.AtMicros)]);
        scenario.Peers = DrawSettings(random, voters);
        return scenario;
    }

    private static string DrawOrderlyStep(SplittableRandom random, int voters) => random.Next(9) switch
    {
        0 or 1 => $"scale {1 + random.Next(random.Chance(0.05) ? 9 : 2)}",
        2 => $"scale {-1 - random.Next(2)}",
        3 => $"roll {random.Next(2)}",
        4 or 5 => $"evict {1 + random.Next(voters)}",
        6 => "hangvoter",
        _ => "stopall",
    };

    private static PeersSettings DrawSettings(SplittableRandom random, int voters) => new(voters)
    {
        IsListed = random.Chance(0.5),
        IsTranslated = random.Chance(0.15),
        Moves = random.Chance(0.5),
        HasOrdinals = random.Chance(0.5),
        Zones = ((string[])["", "", "abc", "aabc"])[random.Next(4)],
    };

    private static string DrawDiscoveryFaults(SplittableRandom random) =>
        $"discovery {random.Next(2) * 20} {random.Next(2) * random.Next(100)} {random.Next(2)} {random.Next(2)}";
}
