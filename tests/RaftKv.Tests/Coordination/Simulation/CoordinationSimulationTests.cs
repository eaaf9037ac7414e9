using System.Globalization;

namespace RaftKv.Tests.Coordination.Simulation;

/// <summary>Runs <see cref="CoordinationStory"/>.</summary>
public sealed class CoordinationSimulationTests
{
    [Long]
    [Fact]
    public void Range_reads_are_serializable_and_locks_exclude_under_faults() => Run([1, 4]);

    /// <summary>RAFTKV_SEEDS is the first seed and the number of seeds.</summary>
    [Fact(Explicit = true)]
    public void Range_read_and_lock_invariants_hold_for_many_seeds() => Run(Array.ConvertAll(
        (Environment.GetEnvironmentVariable("RAFTKV_SEEDS") ?? "1,2000").Split(','), static text => int.Parse(text, CultureInfo.InvariantCulture)));

    [Fact]
    public void A_seed_runs_the_same_way_twice() => Assert.Equal(Run([1, 1]), Run([1, 1]));

    private static SortedDictionary<string, int> Run(int[] seeds)
    {
        SortedDictionary<string, int> counts = [];

        Assert.All(Enumerable.Range(seeds[0], seeds[1]), seed => Assert.Null(CoordinationStory.Run((ulong)seed, counts)));

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join(' ', counts));
        Assert.Equal(["attempts", "commits", "exclusive holders", "shared holders"], counts.Keys);
        Assert.True(counts["attempts"] > counts["commits"]);
        return counts;
    }
}
