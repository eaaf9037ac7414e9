using RaftKv.Simulator;
using RaftKv.Testing.Histories;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Testing.Tests.Scenarios;

/// <summary>
/// Whole clusters in simulated worlds, through the store's public face. <c>RAFTKV_ROUNDS</c> multiplies the seeds; for long runs and
/// to replay a seed see tests/RaftKv.Simulator.
/// </summary>
public sealed class SimulationTests
{
    private const int LongSeeds = 130;
    private const int QuickSeeds = 30;
    private const int ExtraSeedsMax = 300;

    private static readonly Simulation Store = StoreSimulation.Runner;

    [Long]
    [Fact]
    public void Store_invariants_hold_under_faults_with_fixed_seeds_and_every_checker_judges_something()
    {
        CheckerCensus census = new();
        Simulation simulation = StoreSimulation.CreateRunner(census);
        ulong lastSeed = (ulong)Seeds.Rounds(LongSeeds);

        simulation.Check(1, lastSeed);
        // Only one seed in fifty reaches the rarest checkers, so a change in the random draws can leave one out of the fixed seeds.
        for (ulong seed = lastSeed + 1; seed <= lastSeed + ExtraSeedsMax && census.IdleCheckers.Count > 0; seed++)
            Assert.Null(simulation.Run(seed).Failure);

        Assert.Empty(census.IdleCheckers);
    }

    [Fact]
    public void At_least_half_of_the_scenarios_use_peers() =>
        Assert.InRange(Enumerable.Range(1, 1000).Count(static seed => StoreSimulation.UsesPeers(Store.Scenario((ulong)seed))), 500, 1000);

    [Fact]
    public void Store_invariants_hold_under_faults_with_a_few_seeds() => Store.Check(401, 400 + (ulong)Seeds.QuickRounds(QuickSeeds));

    [Long]
    [Fact]
    public void Without_faults_every_call_is_answered()
    {
        SwarmOptions calm = new()
        {
            Members = 3,
            RunMicros = 10_000_000,
            ActionsPerSecond = 30,
            FaultsPerSecond = new Dictionary<string, double>(),
        };
        for (ulong seed = 1; seed <= 3; seed++)
        {
            KeyValueWorkload? workload = null;
            Simulation simulation = new(() => workload = new KeyValueWorkload());

            Assert.Null(simulation.Run(simulation.Scenario(seed, calm)).Failure);
            Assert.NotEmpty(workload!.History.Calls);
            // A read of the past may come after its compaction.
            Assert.Empty(workload.History.Calls.Where(call => call.Fate != CallFate.Answered && call.Call.AtRevision == 0));
        }
    }

    [Long]
    [Fact]
    public void A_scenario_with_all_workloads_passes_and_runs_the_same_way_twice()
    {
        string[] workloads = ["jobs", "queues", "expiry", "locks", "ranges", "barriers", "semaphores", "objects", "quota"];
        Scenario all = Enumerable.Range(1, 100_000).Select(static seed => (ulong)seed).Where(StoreSimulation.IsLong).Select(StoreSimulation.Draw)
            .First(scenario => workloads.All(workload => StoreSimulation.HasWorkload(scenario, workload)));

        ScenarioResult first = Store.Run(all);

        Assert.Null(first.Failure);
        Assert.Equal(first.TraceHash, Store.Run(Scenario.Parse(all.ToString())).TraceHash);
    }

    [Long, Slow]
    [Fact]
    public void The_same_seed_gives_the_same_run()
    {
        for (ulong seed = 501; seed <= 514; seed++)
        {
            ScenarioResult first = Store.Run(seed);
            ScenarioResult second = Store.Run(seed);

            Assert.Equal((seed, first.TraceHash, first.SimulatedMicros), (seed, second.TraceHash, second.SimulatedMicros));
        }
    }
}
