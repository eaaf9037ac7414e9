using System.Globalization;
using RaftKv.Hosting.Tests.Jobs.Simulation;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Runs <see cref="JobStory"/>.</summary>
public sealed class JobSimulationTests
{
    [Long]
    [Fact]
    public void Each_due_time_is_completed_once_and_on_time_under_faults() => Run(first: 1, count: 20);

    /// <summary>RAFTKV_SEEDS is the first seed and the number of seeds.</summary>
    [Fact(Explicit = true)]
    public void Job_invariants_hold_for_many_seeds()
    {
        string[] seeds = (Environment.GetEnvironmentVariable("RAFTKV_SEEDS") ?? "1,2000").Split(',');
        Run(int.Parse(seeds[0], CultureInfo.InvariantCulture), int.Parse(seeds[1], CultureInfo.InvariantCulture));
    }

    [Fact]
    public void A_seed_runs_the_same_way_twice()
    {
        SortedDictionary<string, int>[] counts = [[], []];

        Assert.All(counts, static count => Assert.Null(JobStory.Run(2, count)));

        Assert.Equal(counts[0], counts[1]);
    }

    private static void Run(int first, int count)
    {
        SortedDictionary<string, int> counts = [];

        string[] failures = [.. Enumerable.Range(first, count).Select(seed => (seed, Failure: JobStory.Run((ulong)seed, counts)))
            .Where(static one => one.Failure is not null).Select(static one => $"seed {one.seed}: {one.Failure}")];

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join(' ', counts));
        Assert.True(failures.Length == 0, string.Join('\n', failures));
        Assert.All(["completed", "thrown", "interrupted", "overtaken", "wrong clocks"], what => Assert.Contains(what, counts.Keys));
    }
}
