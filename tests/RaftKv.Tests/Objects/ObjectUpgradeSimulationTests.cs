using System.Globalization;
using RaftKv.Testing.Scenarios;
using RaftKv.Tests.Objects.Upgrades;

namespace RaftKv.Tests.Objects;

/// <summary>Builds that differ share an object: <see cref="UpgradeWorkload"/> and <see cref="OutcomeStory"/>.</summary>
public sealed class ObjectUpgradeSimulationTests
{
    [Long, Slow]
    [Fact]
    public void Upgrades_keep_acknowledged_commands_discard_failed_ones_and_migrate_once() => RunUpgrades(Enumerable.Range(1, 20));

    [Fact(Explicit = true), Long]
    public void Upgrade_invariants_hold_for_many_seeds() => RunUpgrades(ManySeeds());

    [Long, Slow]
    [Fact]
    public void Every_result_agrees_with_the_final_state_and_healthy_replicas_keep_serving() => RunOutcomes(Enumerable.Range(1, 20));

    [Fact(Explicit = true), Long]
    public void Outcome_invariants_hold_for_many_seeds() => RunOutcomes(ManySeeds());

    [Long]
    [Fact]
    public void A_seed_runs_the_same_way_twice()
    {
        Simulation simulation = new(() => new UpgradeWorkload());
        Assert.All<ulong>([1, 2], seed => Assert.Equal(simulation.Run(seed).TraceHash, simulation.Run(seed).TraceHash));
    }

    // RAFTKV_SEEDS names the first seed and their number.
    private static IEnumerable<int> ManySeeds()
    {
        string[] seeds = (Environment.GetEnvironmentVariable("RAFTKV_SEEDS") ?? "1,2000").Split(',');
        return Enumerable.Range(int.Parse(seeds[0], CultureInfo.InvariantCulture), int.Parse(seeds[1], CultureInfo.InvariantCulture));
    }

    private static void RunUpgrades(IEnumerable<int> seeds) => Run(
        seeds, static (seed, counts) => new Simulation(() => new UpgradeWorkload { Counts = counts }).Run(seed).Failure,
        "upgrades", "rollbacks", "thrown", "new commands", "migrated queries");

    private static void RunOutcomes(IEnumerable<int> seeds) =>
        Run(seeds, OutcomeStory.Run, "paused senders", "killed senders", "disputed successes", "overruled", "thrown", "restores");

    private static void Run(IEnumerable<int> seeds, Func<ulong, SortedDictionary<string, int>, string?> run, params string[] expected)
    {
        SortedDictionary<string, int> counts = [];

        string[] failures = [.. seeds.Select(seed => (seed, Failure: run((ulong)seed, counts)))
            .Where(one => one.Failure is not null).Select(one => $"seed {one.seed}: {one.Failure}")];

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join(' ', counts));
        Assert.True(failures.Length == 0, string.Join('\n', failures));
        Assert.All(expected, what => Assert.Contains(what, counts.Keys));
    }
}
