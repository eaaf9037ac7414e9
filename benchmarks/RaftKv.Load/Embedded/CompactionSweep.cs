using System.Diagnostics;
using System.Runtime.CompilerServices;
using RaftKv.Load.Storage;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Load.Embedded;

/// <summary>What the removal of compacted locks and queue items costs three members in one process, and whether it keeps pace with locks.</summary>
internal sealed class CompactionSweep : IMeasurement
{
    private const int Callers = 64;
    private const int Writers = 256;
    private const int LocksPerQueueItem = 4;
    private const string CpuTime = "the sweep's CPU time on a member, for each revision";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RateWindow = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan SweepTimeMax = TimeSpan.FromMinutes(5);

    public string Name => "sweep";

    /// <summary>Measures one run on a new cluster. Runs with the libraries that this copy was loaded with.</summary>
    public static async Task<(string What, double Value, string Unit)[]> MeasureAsync(string directory, int lockCount, int seconds)
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory);
        await WriteHistoryAsync(cluster, lockCount);
        long middleRevision = cluster.Leader.Status.Revision;
        await WriteHistoryAsync(cluster, lockCount);
        long lastRevision = cluster.Leader.Status.Revision;

        TimeSpan cpuTime = Environment.CpuUsage.TotalTime;
        await SweepAsync(cluster, middleRevision);
        cpuTime = Environment.CpuUsage.TotalTime - cpuTime;
        (double Rate, double LowestRate, double P99) before = await PutDuringAsync(cluster, () => Task.Delay(TimeSpan.FromSeconds(1)));
        (double Rate, double LowestRate, double P99) during = await PutDuringAsync(cluster, () => SweepAsync(cluster, lastRevision));
        await SweepAsync(cluster, cluster.Leader.Status.Revision);
        (double lockRate, long backlog) = await LockWhileCompactingAsync(cluster, seconds);
        return
        [
            (CpuTime, cpuTime.TotalMicroseconds / cluster.Stores.Count / middleRevision, "µs"),
            ("puts before the sweep", before.Rate, "/s"),
            ("puts before the sweep, slowest 100 ms", before.LowestRate, "/s"),
            ("puts before the sweep, p99", before.P99, "ms"),
            ("puts during the sweep", during.Rate, "/s"),
            ("puts during the sweep, slowest 100 ms", during.LowestRate, "/s"),
            ("puts during the sweep, p99", during.P99, "ms"),
            ("locks with a compaction every second", lockRate, "/s"),
            ("the sweep's largest backlog under those locks", backlog, "revisions"),
        ];
    }

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        BuildComparison comparison = new(options);
        string folder = Path.Combine(directory, "cluster");
        // Run 0 warms up.
        for (int run = 0; run <= options.Runs; run++)
        {
            foreach (BuildComparison.Build build in comparison.InTurn(run))
            {
                (string, double, string)[] figures = await build.Library.Call<Task<(string, double, string)[]>>(
                    GetType(), nameof(MeasureAsync), folder, options.Keys ?? 20_000, run == 0 ? 2 : options.SecondsOr(10));
                Directory.Delete(folder, recursive: true);
                foreach ((string what, double value, string unit) in run == 0 ? [] : figures)
                    build.Readings.Add(what, value, unit, what == CpuTime ? Target.RatioAtMost(0.5) : null);
            }
        }
        return comparison.Figures;
    }

    // The public API does not report the sweep's progress.
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_machine")]
    private static extern ref KeyValueStateMachine MachineOf(KeyValueStore store);

    private static bool HasSwept(StoreCluster cluster, long revision) => cluster.Stores.TrueForAll(
        member => MachineOf(member).Store is MvccStore store && store.CompactedRevision >= revision && !store.CompactionPending);

    private static async Task SweepAsync(StoreCluster cluster, long revision)
    {
        await cluster.Leader.CompactAsync(revision);
        using CancellationTokenSource deadline = new(SweepTimeMax);
        while (!HasSwept(cluster, revision))
            await Task.Delay(PollInterval, deadline.Token);
    }

    private static Task OnAllMembersAsync(StoreCluster cluster, int callerCount, Func<KeyValueStore, int, Task> call) => Task.WhenAll(
        Enumerable.Range(0, callerCount).Select(caller => Task.Run(() => call(cluster.Stores[caller % cluster.Stores.Count], caller))));

    private static async Task LockAsync(KeyValueStore store, int caller) => await (await store.Locks.AcquireAsync($"locks/{caller}")).DisposeAsync();

    private static Task WriteHistoryAsync(StoreCluster cluster, int lockCount) => OnAllMembersAsync(cluster, Callers, async (store, caller) =>
    {
        for (int number = 0; number < lockCount / Callers; number++)
        {
            await LockAsync(store, caller);
            if (number % LocksPerQueueItem != 0)
                continue;
            await store.Queues.EnqueueAsync($"queues/{caller}", new byte[100]);
            await (await store.Queues.TakeAsync($"queues/{caller}") ?? throw new InvalidOperationException("An item is missing.")).CompleteAsync();
        }
    });

    private static async Task<(double Rate, double LowestRate, double P99)> PutDuringAsync(StoreCluster cluster, Func<Task> period)
    {
        Stopwatch clock = Stopwatch.StartNew();
        List<(TimeSpan End, TimeSpan Latency)>[] puts = [.. Enumerable.Range(0, Writers).Select(_ => new List<(TimeSpan, TimeSpan)>())];
        using CancellationTokenSource stop = new();
        Task writers = OnAllMembersAsync(cluster, Writers, async (store, caller) =>
        {
            byte[] value = new byte[256];
            while (!stop.IsCancellationRequested)
            {
                TimeSpan sent = clock.Elapsed;
                await store.PutAsync(KeySet.Key(Random.Shared.Next(10_000)).ToByteArray(), value);
                puts[caller].Add((clock.Elapsed, clock.Elapsed - sent));
            }
        });
        await Task.Delay(3 * RateWindow);
        TimeSpan start = clock.Elapsed;
        await Task.WhenAll(period(), Task.Delay(2 * RateWindow));
        int[] counts = new int[(int)((clock.Elapsed - start) / RateWindow)];
        await stop.CancelAsync();
        await writers;
        (TimeSpan End, TimeSpan Latency)[] measured = [.. puts.SelectMany(list => list).Where(put => put.End >= start)];
        foreach (int window in measured.Select(put => (int)((put.End - start) / RateWindow)).Where(window => window < counts.Length))
            counts[window]++;
        return (counts.Average() / RateWindow.TotalSeconds, counts.Min() / RateWindow.TotalSeconds,
            Timing.Percentile(measured.Select(put => put.Latency.TotalMilliseconds), 0.99));
    }

    // The backlog is an upper bound: the revisions that were compacted since the last compaction that all members had swept completely.
    private static async Task<(double Rate, long Backlog)> LockWhileCompactingAsync(StoreCluster cluster, int seconds)
    {
        Stopwatch clock = Stopwatch.StartNew();
        long lockCount = 0;
        Task callers = OnAllMembersAsync(cluster, Callers, async (store, caller) =>
        {
            for (; clock.Elapsed.TotalSeconds < seconds; Interlocked.Increment(ref lockCount))
                await LockAsync(store, caller);
        });
        long compactedRevision = cluster.Leader.Status.CompactedRevision;
        long sweptRevision = compactedRevision;
        long backlogMax = 0;
        while (true)
        {
            await callers.WaitAsync(TimeSpan.FromSeconds(1)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (callers.IsCompleted)
                break;
            if (HasSwept(cluster, compactedRevision))
                sweptRevision = compactedRevision;
            long revision = cluster.Leader.Status.Revision;
            if (revision > compactedRevision)
                await cluster.Leader.CompactAsync(compactedRevision = revision);
            backlogMax = Math.Max(backlogMax, compactedRevision - sweptRevision);
        }
        await callers;
        return (lockCount / clock.Elapsed.TotalSeconds, backlogMax);
    }
}
