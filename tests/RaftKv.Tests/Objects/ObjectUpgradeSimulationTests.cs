using System.Globalization;
using RaftKv.Testing.Scenarios;
using RaftKv.Tests.Objects.Upgrades;

namespace RaftKv.Tests.Objects;

/// <summary>A bank is upgraded and rolled back through three builds, under all faults.</summary>
public sealed class ObjectUpgradeSimulationTests
{
    [Long]
    [Fact]
    public void No_acknowledged_command_is_lost_no_failed_one_counts_and_the_migration_runs_once() => Run(1, 20);

    /// <summary>RAFTKV_SEEDS names the first seed and their number, as in <c>1,2000</c>.</summary>
    [Fact(Explicit = true)]
    public void The_same_holds_for_many_seeds()
    {
        string[] seeds = (Environment.GetEnvironmentVariable("RAFTKV_SEEDS") ?? "1,2000").Split(',');
        Run(int.Parse(seeds[0], CultureInfo.InvariantCulture), int.Parse(seeds[1], CultureInfo.InvariantCulture));
    }

    [Fact]
    public void A_seed_runs_the_same_way_twice()
    {
        Simulation simulation = new(() => new UpgradeWorkload());
        Assert.All<ulong>([1, 2], seed => Assert.Equal(simulation.Run(seed).TraceHash, simulation.Run(seed).TraceHash));
    }

    private static void Run(int first, int count)
    {
        SortedDictionary<string, int> counts = [];
        Simulation simulation = new(() => new UpgradeWorkload { Counts = counts });

        string[] failures = [.. Enumerable.Range(first, count).Select(seed => (seed, simulation.Run((ulong)seed).Failure))
            .Where(run => run.Failure is not null).Select(run => $"seed {run.seed}: {run.Failure}")];

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join(' ', counts));
        Assert.True(failures.Length == 0, string.Join('\n', failures));
        Assert.All(["upgrades", "rollbacks", "thrown", "new commands", "migrated queries"], what => Assert.Contains(what, counts.Keys));
    }
}
