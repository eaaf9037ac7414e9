using System.Globalization;
using RaftKv.Hosting.Tests.Queues.Simulation;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Runs <see cref="QueueStory"/>.</summary>
public sealed class QueueSimulationTests
{
    [Long]
    [Fact]
    public void Each_item_is_completed_once_or_is_a_dead_letter_under_faults() => Run(first: 1, count: 20);

    /// <summary>RAFTKV_SEEDS is the first seed and the number of seeds.</summary>
    [Fact(Explicit = true)]
    public void Queue_invariants_hold_for_many_seeds()
    {
        string[] seeds = (Environment.GetEnvironmentVariable("RAFTKV_SEEDS") ?? "1,2000").Split(',');
        Run(int.Parse(seeds[0], CultureInfo.InvariantCulture), int.Parse(seeds[1], CultureInfo.InvariantCulture));
    }

    [Fact]
    public void A_seed_runs_the_same_way_twice()
    {
        SortedDictionary<string, int>[] counts = [[], []];

        Assert.All(counts, static count => Assert.Null(QueueStory.Run(2, count)));

        Assert.Equal(counts[0], counts[1]);
    }

    private static void Run(int first, int count)
    {
        SortedDictionary<string, int> counts = [];

        string[] failures = [.. Enumerable.Range(first, count).Select(seed => (seed, Failure: QueueStory.Run((ulong)seed, counts)))
            .Where(static one => one.Failure is not null).Select(static one => $"seed {one.seed}: {one.Failure}")];

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join(' ', counts));
        Assert.True(failures.Length == 0, string.Join('\n', failures));
        Assert.All(
            ["completed", "dead letters", "requeued", "retried after a crash", "Failed", "Interrupted"],
            what => Assert.True(counts.GetValueOrDefault(what) > 0, $"No seed has counted '{what}'."));
    }
}
