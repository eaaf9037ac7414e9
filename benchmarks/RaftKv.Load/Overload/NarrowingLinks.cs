using System.Diagnostics;
using System.Security.Cryptography;
using RaftKv.Coordination;
using RaftKv.Raft;

namespace RaftKv.Load.Overload;

/// <summary>The rows of <see cref="Overloads"/> in which links narrow to a quarter of a steady load, while each member holds two locks.</summary>
internal static class NarrowingLinks
{
    private const string OneFollowerRow = "narrow-one";
    private const int PutsPerSecond = 100;
    private const int ValueBytes = 12_000;
    private const int NarrowingSecond = 3;
    private const int Seconds = 20;

    public static IReadOnlyList<string> RowNames { get; } = [OneFollowerRow, "narrow-all"];

    public static async Task<Figure> MeasureAsync(string row, int runCount, string directory)
    {
        List<Run> runs = [];
        for (int number = 0; number < runCount; number++)
        {
            string folder = Directory.CreateDirectory(Path.Combine(directory, "cluster")).FullName;
            runs.Add(await RunAsync(narrowsAll: row != OneFollowerRow, folder));
            Console.WriteLine($"{row}: {runs[^1]}");
            Directory.Delete(folder, recursive: true);
        }
        double unknownPercent = 100.0 * runs.Sum(static run => run.UnknownWrites) / (runCount * Seconds * PutsPerSecond);
        return new Figure($"{row}: unknown outcomes", unknownPercent, "%")
        {
            Target = "at most 4%, no lost lock of 10 s, no election",
            Passes = unknownPercent <= 4 && runs.TrueForAll(static run => run is { LostLocksOf10Seconds: 0, Elections: 0 }),
        };
    }

    private static async Task<Run> RunAsync(bool narrowsAll, string directory)
    {
        using DelayedLinks links = new(TimeSpan.Zero, Overloads.LinkBytesPerSecond);
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory, links: links);
        KeyValueStore[] stores = [.. cluster.Stores.OrderBy(store => store != cluster.Leader)];
        LockHandle[] longLocks = await AcquireOnEachAsync(stores, seconds: 10), shortLocks = await AcquireOnEachAsync(stores, seconds: 3);
        Term term = cluster.Leader.Status.Term;
        List<Task<WriteOutcome>> puts = [];
        Stopwatch clock = Stopwatch.StartNew();
        for (int number = 0; number < Seconds * PutsPerSecond; number++)
        {
            if (TimeSpan.FromSeconds(number / (double)PutsPerSecond) - clock.Elapsed is { Ticks: > 0 } wait)
                await Task.Delay(wait);
            foreach (KeyValueStore store in number != NarrowingSecond * PutsPerSecond ? [] : narrowsAll ? stores : stores[^1..])
                links.Narrow(relayIndex: cluster.Stores.IndexOf(store), PutsPerSecond * ValueBytes / 4);
            puts.Add(PutAsync(stores[narrowsAll ? number % stores.Length : 0], number, RandomNumberGenerator.GetBytes(ValueBytes)));
        }
        WriteOutcome[] outcomes = await Task.WhenAll(puts);
        return new Run(
            longLocks.Count(static held => !held.IsHeld), shortLocks.Count(static held => !held.IsHeld),
            stores.Max(static store => store.Status.Term.Value) - term.Value, outcomes.Count(static outcome => outcome == WriteOutcome.Applied),
            outcomes.Count(static outcome => outcome == WriteOutcome.Unknown));
    }

    public static Task<LockHandle[]> AcquireOnEachAsync(KeyValueStore[] stores, int seconds) => Task.WhenAll(stores.Select((store, index) =>
        store.Locks.AcquireAsync($"lock{seconds}-{index}", new LockOptions { TimeToLive = TimeSpan.FromSeconds(seconds) }).AsTask()));

    public static async Task<WriteOutcome> PutAsync(KeyValueStore store, int number, byte[] value)
    {
        try
        {
            await store.PutAsync($"{number}", value);
            return WriteOutcome.Applied;
        }
        catch (RaftKvException failure)
        {
            return failure.Outcome;
        }
    }

    private sealed record Run(int LostLocksOf10Seconds, int LostLocksOf3Seconds, long Elections, int SuccessfulWrites, int UnknownWrites);
}
