using RaftKv.Raft;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Simulator;

/// <summary>Draws scenarios in which further groups are created, moved, forgotten and deleted beside the store and its workloads.</summary>
public static class PlacementScenarios
{
    private const long Second = 1_000_000;

    // These faults lose no durable data. A graceful stop is left out, because the store's group closes the host that it owns.
    private static readonly string[] Faults =
    [
        "clock", "clog", "crash", "cut", "flushfails", "hang", "isolate", "jump", "kill", "part", "pause", "power", "reject", "slow", "transfer",
        "weather", "writefails",
    ];

    private static readonly string[] Operations = ["move", "move", "move", "addback", "addback", "reset", "reset", "share", "delete"];

    /// <summary>Returns a seed's scenario.</summary>
    public static Scenario Draw(ulong seed)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork("placement");
        int hostCount = random.Chance(0.7) ? 5 : 3;
        Scenario scenario = RareCombinations.DrawShortFaults(seed, random, hostCount, Faults, faultShare: 0.4);
        List<ScenarioStep> steps = [];
        for (int groupsLeft = 2 + random.Next(4); groupsLeft > 0; groupsLeft--)
        {
            IEnumerable<int> hosts = Enumerable.Range(0, hostCount).OrderBy(_ => random.NextUInt64()).Take(random.Chance(0.8) ? 3 : 1);
            steps.Add(new(steps.Count < 2 ? 0 : random.Next(scenario.RunMicros / 2), $"group create {hosts.Sum(static host => 1 << host)}"));
        }
        for (long atMicros = Second; atMicros < scenario.RunMicros; atMicros += random.Next(Second / 2))
            steps.Add(new(atMicros, $"group {Operations[random.Next(Operations.Length)]} {random.Next(60)}"));
        scenario = scenario.WithAdded(steps);
        return scenario.Build == SimulatedBuildCatalog.FirstBuild ? scenario : StoreSimulation.AddWorkloads(scenario, random, share: 0.1);
    }
}
