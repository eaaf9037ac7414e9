using System.Diagnostics;
using RaftKv.Load.Storage.Peers;
using RaftKv.Storage.Local;

namespace RaftKv.Load.Storage;

/// <summary>
/// 200 asynchronous callers each commit one random key at a time, to a local store and to SQLite in turns. SQLite's callers await a semaphore for one
/// connection, which spares them its file locks and their retries.
/// </summary>
internal sealed class LocalAsyncCommits : IMeasurement
{
    private const int Callers = 200;
    private const int Keys = 100_000;
    private const long CacheBytes = 256 << 20;

    private readonly Workload _workload = new(Keys, scattered: true);

    public string Name => "local-async";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        using LocalStore store = LocalStore.Open(Path.Combine(directory, "local"), new LocalStoreOptions { CacheBytes = CacheBytes });
        using SqlitePeer sqlite = new(directory, CacheBytes, isExclusive: true);
        using SemaphoreSlim connection = new(1);
        (Readings Readings, Func<int, Task> Commit)[] sides = [(new("RaftKv"), CommitLocallyAsync), (new(PeerKind.SqliteName), CommitToSqliteAsync)];
        // Run 0 warms up.
        for (int run = 0; run <= options.Runs; run++)
        {
            foreach ((Readings readings, Func<int, Task> commit) in sides)
            {
                double rate = await MeasureAsync(commit, options.SecondsOr(3));
                if (run > 0)
                    readings.Add($"commits of one key by {Callers} asynchronous callers", rate, "/s", Target.RatioAtLeast(10));
            }
        }
        return sides[0].Readings.Beside(sides[1].Readings);

        Task CommitLocallyAsync(int number)
        {
            Span<byte> key = stackalloc byte[Workload.KeyBytes];
            _workload.Key(number, key);
            return store.CommitAsync(new LocalBatch().Put(key, _workload.Value(number)));
        }

        async Task CommitToSqliteAsync(int number)
        {
            await connection.WaitAsync();
            try
            {
                sqlite.Load([number], _workload);
            }
            finally
            {
                connection.Release();
            }
        }
    }

    private static async Task<double> MeasureAsync(Func<int, Task> commit, int seconds)
    {
        Stopwatch watch = Stopwatch.StartNew();
        int commits = 0;
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => Task.Run(async () =>
        {
            for (; watch.Elapsed.TotalSeconds < seconds; Interlocked.Increment(ref commits))
                await commit(Random.Shared.Next(Keys));
        })));
        return commits / watch.Elapsed.TotalSeconds;
    }
}
