using RaftKv.Simulator;

namespace RaftKv.Testing.Tests;

/// <summary>Few random scenarios have queue groups, so this selects the first ones.</summary>
[Long]
public sealed class QueueGroupSimulationTests
{
    private const int ScenarioCount = 8;

    [Fact, Slow]
    public void The_first_scenarios_with_groups_keep_their_order()
    {
        var scenarios = Enumerable.Range(1, 1000).Select(static seed => StoreSimulation.Draw((ulong)seed))
            .Where(static scenario => StoreSimulation.HasWorkload(scenario, "queue-groups")).Take(ScenarioCount).ToList();

        Assert.Equal(ScenarioCount, scenarios.Count);
        Assert.All(scenarios, static scenario =>
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"Seed {scenario.Seed}");
            Assert.Null(StoreSimulation.Runner.Run(scenario).Failure);
        });
    }
}
