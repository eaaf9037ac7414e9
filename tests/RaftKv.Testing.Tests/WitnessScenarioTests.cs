using RaftKv.Simulator;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Testing.Tests;

/// <summary>One random scenario in 24 has a witness, so the general ranges of seeds contain only a few.</summary>
public sealed class WitnessScenarioTests
{
    [Fact, Long, Slow]
    public void Clusters_with_a_witness_make_progress_while_one_member_fails()
    {
        Simulation simulation = StoreSimulation.Runner;
        int count = Seeds.Rounds(20);
        Scenario[] scenarios =
        [
            .. Enumerable.Range(1, 100 * count).Select(seed => simulation.Scenario((ulong)seed))
                .Where(scenario => scenario.Steps.Any(step => step.Words == "witness")).Take(count),
        ];

        Assert.Equal(count, scenarios.Length);
        Assert.All(
            scenarios.Select(scenario => (scenario.Seed, simulation.Run(scenario).Failure)), run => Assert.True(run.Failure is null, run.Failure));
    }
}
