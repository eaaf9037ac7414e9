using System.Diagnostics;
using RaftKv.Load.Storage.Peers;
using RaftKv.Storage.Local;

namespace RaftKv.Load.Storage;

/// <summary>Random reads on many threads from a local store with about twice as much data as its cache, for each second of CPU time.</summary>
internal sealed class ManyReaders : IMeasurement
{
    public string Name => "readers";

    /// <summary>Returns the rates for each number of threads. Runs with the library that this copy was loaded with.</summary>
    public static (double PerCpuSecond, double PerSecond)[] Measure(string directory, int megabytes, int[] threadCounts, int seconds)
    {
        using LocalStore store = LocalStore.Open(directory, new LocalStoreOptions { CacheBytes = (long)megabytes << 19 });
        int keyCount = KeyCount(megabytes);
        if (store.List("").Count() != keyCount)     // also fills the cache
            throw new InvalidOperationException("The store has lost keys.");
        Timing.RepeatUntilCompiled(() => ReadOnThreads(store, keyCount, 1, seconds: 0.2));
        return [.. threadCounts.Select(threadCount => ReadOnThreads(store, keyCount, threadCount, seconds))];
    }

    public Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int megabytes = options.Megabytes ?? 512;
        using (LocalPeer peer = new(directory))
        {
            Workload workload = new(KeyCount(megabytes), scattered: false);
            foreach (int[] numbers in workload.Order(1, ascending: true).Chunk(10_000))
                peer.Load(numbers, workload);
        }
        BuildComparison comparison = new(options);
        int[] threadCounts = options.ClientsOr(1, 8, 64);
        for (int run = 0; run < options.Runs; run++)
        {
            foreach ((Readings readings, Released.LibraryContext library) in comparison.InTurn(run))
            {
                (double PerCpuSecond, double)[] rates =
                    library.Call<(double, double)[]>(GetType(), nameof(Measure), directory, megabytes, threadCounts, options.SecondsOr(2));
                foreach ((int threadCount, (double perCpuSecond, double perSecond)) in threadCounts.Zip(rates))
                {
                    readings.Add($"reads for each second of CPU time, threads: {threadCount}", perCpuSecond, "");
                    readings.Add($"reads, threads: {threadCount}", perSecond, "/s");
                }
                double ratio = rates[^1].PerCpuSecond / rates[0].PerCpuSecond;
                readings.Add($"{threadCounts[^1]} threads, relative to {threadCounts[0]}", ratio, "", Target.AtLeast(0.5));
            }
        }
        return Task.FromResult(comparison.Figures);
    }

    private static int KeyCount(int megabytes) => (int)(megabytes * 1_000_000L / Workload.EntryBytes);

    private static (double, double) ReadOnThreads(LocalStore store, int keyCount, int threadCount, double seconds)
    {
        Workload workload = new(keyCount, scattered: false);
        long readCount = 0;
        long end = 0;
        using Barrier start = new(threadCount, _ => end = Stopwatch.GetTimestamp() + (long)(seconds * Stopwatch.Frequency));
        Thread[] threads = [.. Enumerable.Range(0, threadCount).Select(_ => new Thread(Read))];
        double microseconds = Timing.CpuMicroseconds(() =>
        {
            Array.ForEach(threads, thread => thread.Start());
            Array.ForEach(threads, thread => thread.Join());
        });
        return (1e6 * readCount / microseconds, readCount / seconds);

        void Read()
        {
            Span<byte> key = stackalloc byte[Workload.KeyBytes];
            long count = 0;
            for (start.SignalAndWait(); Stopwatch.GetTimestamp() < end; count++)
            {
                int number = Random.Shared.Next(keyCount);
                workload.Key(number, key);
                if (store.Get(key)?.Value.Span.SequenceEqual(workload.Value(number)) != true)
                    throw new InvalidOperationException($"Key {number} is missing, or has a wrong value.");
            }
            Interlocked.Add(ref readCount, count);
        }
    }
}
