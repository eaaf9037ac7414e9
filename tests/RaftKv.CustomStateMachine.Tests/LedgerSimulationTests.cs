using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.CustomStateMachine.Tests;

/// <summary>A user's own machine under all the faults that the store itself is put through.</summary>
public sealed class LedgerSimulationTests
{
    [Long]
    [Fact]
    public void The_ledger_conserves_money_under_random_faults() => new Simulation(() => new LedgerWorkload()).Check(1, 100);

    [Long]
    [Fact]
    public void The_simulator_finds_a_bug_in_loading_and_prints_the_shortest_failing_scenario()
    {
        Simulation simulation = new(() => new LedgerWorkload(hasBug: true));

        SimulationException found = Assert.Throws<SimulationException>(() => simulation.Check(1, 100));

        TestContext.Current.TestOutputHelper?.WriteLine(found.Message);
        Assert.Contains("The shortest failing scenario", found.Message, StringComparison.Ordinal);
    }
}
