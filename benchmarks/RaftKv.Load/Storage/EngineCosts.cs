namespace RaftKv.Load.Storage;

/// <summary>The CPU time of short-lived keys, leases, scans and snapshots in the bare engine. Each row has a new store for each build.</summary>
internal sealed class EngineCosts : IMeasurement
{
    // The ratios are targets beside release 0.8.0.
    private static readonly Row[] Rows =
    [
        new("compact", "compact a lock", 0.5, work => () => work.Compact(work.Locks)),
        new("compact", "compact a queue item", 0.5, work => () => work.Compact(work.QueueItems)),
        new("lease", "put and delete a key with a lease, before all keys", 0.75, work => work.PutAndDelete("/a/locks/")),
        new("lease", "put and delete a key with a lease, after all keys", 0.75, work => work.PutAndDelete("/z/locks/")),
        new("lease", "a put that keeps its lease", 0.6, work => work.KeepLease()),
        new("past", "ten keys among 10,000 deleted, one revision back", 0.2, work => work.ReadPast(deletions: 1, isDescending: false)),
        new("past", "the same, descending", 0.2, work => work.ReadPast(deletions: 1, isDescending: true)),
        new("past", "the same, each deleted five times", 0.2, work => work.ReadPast(deletions: 5, isDescending: false)),
        new("scan", "scan and copy 100 keys", 0.85, work => work.Scan(isDescending: false)),
        new("scan", "scan and copy 100 keys, descending", 0.85, work => work.Scan(isDescending: true)),
        new("snapshots", "a put after 4,000 snapshots", 0.5, work => work.PutAfterSnapshots(keepsLast: false)),
        new("snapshots", "a put after 4,000 snapshots, the last still open", 0.5, work => work.PutAfterSnapshots(keepsLast: true)),
        new("uncached", "a random insert, with a cache of 4 MiB", 1.05, work => work.Insert(), CacheBytes: 4 << 20),
    ];

    public static IEnumerable<string> RowNames => Rows.Select(row => row.Group).Distinct();

    public string Name => "engine";

    /// <summary>Returns a row's store, and a function that measures one run. Runs with the library that this copy was loaded with.</summary>
    public static (IDisposable Store, Func<double> Measure) Open(string directory, int rowIndex)
    {
        EngineWorkloads work = new(directory, Rows[rowIndex].CacheBytes);
        return (work, Rows[rowIndex].Prepare(work));
    }

    public Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        BuildComparison comparison = new(options);
        foreach ((int index, Row row) in Rows.Index().Where(row => options.Rows?.Contains(row.Item.Group) != false))
        {
            var stores = comparison.Builds.ToDictionary(build => build, build => build.Library.Call<(IDisposable Store, Func<double> Measure)>(
                GetType(), nameof(Open), Path.Combine(directory, build.Readings.Name), index));
            Timing.RepeatUntilCompiled(() => stores.Values.ToList().ForEach(store => store.Measure()));
            for (int run = 0; run < options.RunsOr(15); run++)
            {
                foreach (BuildComparison.Build build in comparison.InTurn(run))
                    build.Readings.Add(row.What, stores[build].Measure(), "µs", Target.RatioAtMost(row.RatioMax));
            }
            foreach ((IDisposable store, _) in stores.Values)
                store.Dispose();
        }
        return Task.FromResult(comparison.Figures);
    }

    private sealed record Row(string Group, string What, double RatioMax, Func<EngineWorkloads, Func<double>> Prepare, long CacheBytes = 256 << 20);
}
