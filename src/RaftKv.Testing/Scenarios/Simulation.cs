using System.Globalization;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Tests a replicated state machine by deterministic simulation. Complete members run on one thread in virtual time, and each seed injects different
/// disk and network faults. A failing seed always fails the same way, and its scenario can be shrunk.
/// </summary>
/// <param name="workload">Creates the workload for one run: the state machine, the clients' actions and the invariants.</param>
/// <example><c>new Simulation(() => new LedgerWorkload()).Check(1, 200);</c> runs seeds 1 to 200 and throws at the first violation.</example>
public sealed class Simulation(Func<Workload> workload)
{
    private const int ShrinkRunsMax = 600;

    /// <summary>At most one in this many runs may end undecided.</summary>
    public const int RunsPerUndecided = 100;

    /// <summary>Draws the scenarios instead of <see cref="ScenarioGenerator"/>.</summary>
    internal Func<ulong, Scenario>? CustomScenarioGenerator { get; init; }

    /// <summary>Receives the result of every run.</summary>
    internal Action<ScenarioResult>? OnRunEnded { get; init; }

    /// <summary>The scenario of a seed.</summary>
    public Scenario Scenario(ulong seed) => CustomScenarioGenerator?.Invoke(seed) ?? ScenarioGenerator.Generate(seed, workload());

    /// <summary>Generates the scenario of a seed with the given options instead of random ones.</summary>
    internal Scenario Scenario(ulong seed, SwarmOptions swarm)
    {
        ArgumentNullException.ThrowIfNull(swarm);
        return ScenarioGenerator.Generate(seed, workload(), swarm);
    }

    /// <summary>Runs a seed.</summary>
    /// <param name="seed">The seed for all random choices.</param>
    /// <param name="traceLine">Receives a line for every step and every change of a member's state. Default null.</param>
    public ScenarioResult Run(ulong seed, Action<string>? traceLine = null) => Run(Scenario(seed), traceLine);

    /// <summary>Runs a scenario.</summary>
    /// <param name="scenario">The scenario. Its seed decides everything that its steps leave open.</param>
    /// <param name="traceLine">Receives a line for every step and every change of a member's state. Default null.</param>
    public ScenarioResult Run(Scenario scenario, Action<string>? traceLine = null)
    {
        ArgumentNullException.ThrowIfNull(scenario);
        using ScenarioRunner runner = new(scenario, workload(), traceLine);
        ScenarioResult result = runner.Execute();
        OnRunEnded?.Invoke(result);
        return result;
    }

    /// <summary>Runs seeds one after the other.</summary>
    /// <param name="first">The first seed.</param>
    /// <param name="last">The last seed.</param>
    /// <exception cref="SimulationException">
    /// A seed failed, or too many runs were undecided. The message includes the seed, the failure and the shortest failing scenario.
    /// </exception>
    public void Check(ulong first, ulong last)
    {
        ulong undecidedCount = 0;
        for (ulong seed = first; seed <= last; seed++)
        {
            ScenarioResult result = Run(seed);
            undecidedCount += result.IsUndecided ? 1UL : 0;
            if (result.Failure is not { } failure)
                continue;
            Scenario shrunkScenario = Shrink(Scenario(seed));
            throw new SimulationException(string.Create(
                CultureInfo.InvariantCulture, $"Seed {seed} failed: {failure}\nThe shortest failing scenario:\n{shrunkScenario}"));
        }
        if (undecidedCount > 1 + ((last - first) / RunsPerUndecided))
        {
            throw new SimulationException(
                $"The results of {undecidedCount} runs are inconclusive, because their checks reached the search limit.");
        }
    }

    /// <summary>Removes steps from a failing scenario for as long as it still fails.</summary>
    /// <param name="scenario">A failing scenario. One that passes is returned unchanged.</param>
    /// <param name="runsMax">How many scenarios are tried; default 600.</param>
    public Scenario Shrink(Scenario scenario, int runsMax = ShrinkRunsMax)
    {
        ArgumentNullException.ThrowIfNull(scenario);
        bool Fails(Scenario candidate) => Run(candidate).Failure is not null;
        return Fails(scenario) ? new ScenarioShrinker(Fails, runsMax).Shrink(scenario) : scenario;
    }
}
