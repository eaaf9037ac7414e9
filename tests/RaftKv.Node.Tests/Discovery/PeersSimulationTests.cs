using System.Collections.Concurrent;
using System.Globalization;
using RaftKv.Node.Tests.Support;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>Automatic membership under partitions, crashes, moves and poor discovery: <see cref="PeersStory"/>.</summary>
public sealed class PeersSimulationTests
{
    private const int Steps = PeersStory.Steps;

    [Long]
    [Fact]
    public void Interrupted_or_rival_bootstraps_result_in_one_cluster() => Run(1, Seeds.Rounds(50), steps: 0, threads: 1);

    [Long]
    [Fact]
    public void Replicas_that_join_leave_and_move_stay_one_cluster_and_lose_no_acknowledged_write() => Run(1, Seeds.Rounds(15), Steps, threads: 1);

    /// <summary>Set RAFTKV_SEEDS=FROM..TO to run other seeds.</summary>
    [Fact(Explicit = true), Long]
    public void Replicas_stay_one_cluster_for_ten_thousand_seeds()
    {
        int[] ends = [.. (Environment.GetEnvironmentVariable("RAFTKV_SEEDS") ?? "1..10000").Split("..")
            .Select(static end => int.Parse(end, CultureInfo.InvariantCulture))];
        Run(ends[0], ends[^1], Steps, Environment.ProcessorCount);
    }

    private static void Run(int first, int last, int steps, int threads)
    {
        ConcurrentQueue<string> failures = [];
        int rivals = 0;
        Parallel.For(first, last + 1, new ParallelOptions { MaxDegreeOfParallelism = threads }, seed =>
        {
            using PeersStory story = new((ulong)seed);
            try
            {
                story.Run(steps);
                Interlocked.Add(ref rivals, story.HadRivalFoundings ? 1 : 0);
            }
            catch (SimulationException e)
            {
                failures.Enqueue(failures.IsEmpty ? e.Message : e.Message.Split('\n')[0]);
            }
        });

        TestContext.Current.TestOutputHelper?.WriteLine($"{last - first + 1} seeds, {rivals} with rival foundings, {failures.Count} failed");
        Assert.True(failures.IsEmpty, string.Join('\n', failures));
    }
}
