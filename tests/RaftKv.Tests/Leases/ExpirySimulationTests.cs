using System.Globalization;
using RaftKv.Tests.Leases.Simulation;

namespace RaftKv.Tests.Leases;

/// <summary>Runs <see cref="ExpiryStory"/>.</summary>
public sealed class ExpirySimulationTests
{
    [Fact, Long]
    public void Keys_and_leases_expire_neither_early_nor_late_under_faults() => Run(first: 1, count: 8);

    /// <summary>RAFTKV_SEEDS is the first seed and the number of seeds.</summary>
    [Fact(Explicit = true)]
    public void Expiry_invariants_hold_for_many_seeds()
    {
        string[] seeds = (Environment.GetEnvironmentVariable("RAFTKV_SEEDS") ?? "1,2000").Split(',');
        Run(int.Parse(seeds[0], CultureInfo.InvariantCulture), int.Parse(seeds[1], CultureInfo.InvariantCulture));
    }

    private static void Run(int first, int count)
    {
        SortedDictionary<string, int> counts = [];

        string[] failures = [.. Enumerable.Range(first, count).Select(seed => (seed, Failure: ExpiryStory.Run((ulong)seed, counts)))
            .Where(static one => one.Failure is not null).Select(static one => $"seed {one.seed}: {one.Failure}")];

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join(' ', counts));
        Assert.True(failures.Length == 0, string.Join('\n', failures));
        Assert.All(["expired keys", "expired leases", "first reads", "late members", "transfers"], what => Assert.Contains(what, counts.Keys));
    }
}
