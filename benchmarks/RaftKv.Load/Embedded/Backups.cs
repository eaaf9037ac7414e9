using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>What backups cost writers, how much is lost with all disks, and how long a restore takes.</summary>
internal sealed class Backups : IMeasurement
{
    private const int Keys = 100_000;
    private const int LargeValueBytes = 1000;
    private const int PutsAtOnce = 128;
    private const double RiseMax = 1.5;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(100);

    public string Name => "backups";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int rate = options.Rates?[0] ?? 2000;
        (List<double> without, List<double> with, double lost) = ([], [], 0);
        for (int run = 0; run < options.Runs; run++)
        {
            without.Add((await WriteAsync(options, rate, Path.Combine(directory, $"plain{run}"), saves: false)).P99);
            (double p99, double seconds) = await WriteAsync(options, rate, Path.Combine(directory, $"saved{run}"), saves: true);
            with.Add(p99);
            lost = Math.Max(lost, seconds);
        }
        (double plain, double saving) = (without.Order().ElementAt(without.Count / 2), with.Order().ElementAt(with.Count / 2));
        return
        [
            Figure.Below("writes lost with all disks at the worst moment, changes saved every 5 s", lost, 10, "s"),
            Figure.Against(
                $"p99 of {rate:N0} puts a second with backups; without", saving, plain, "ms", $"under {RiseMax} x", saving < RiseMax * plain),
            .. await RestoreAsync(options, rate, Path.Combine(directory, "large")),
        ];
    }

    private static async Task<(double P99, double LostSeconds)> WriteAsync(LoadOptions options, int rate, string directory, bool saves)
    {
        string folder = Path.Combine(directory, "backups");
        await using StoreCluster cluster =
            await StoreCluster.StartAsync(directory, backup: saves ? new BackupOptions { Folder = folder, Interval = Interval } : null);
        byte[] value = new byte[options.Size];
        ConcurrentDictionary<long, long> acknowledged = [];
        async Task PutAsync(int _) =>
            acknowledged[(await cluster.Leader.PutAsync(Key(Random.Shared.Next(Keys)), value)).Revision] = Stopwatch.GetTimestamp();
        await OpenLoop.RunAsync(rate, options.WarmUpSeconds, PutAsync);
        while (cluster.Leader.BackupStatus is { LastGood: null })
            await Task.Delay(Look);
        Task<Sample> load = OpenLoop.RunAsync(rate, options.SecondsOr(15), PutAsync);
        double lost = 0;
        // If the disks were gone now: the age of the oldest acknowledged write that the folder lacks.
        for (; saves && !load.IsCompleted; await Task.Delay(Look))
        {
            if (acknowledged.TryGetValue(RestorePoint.Find(new RestoreOptions { Folder = folder }).Revision + 1, out long since))
                lost = Math.Max(lost, (Stopwatch.GetElapsedTime(since) + Look).TotalSeconds);
        }
        return ((await load).Millis(0.99), lost);
    }

    private static async Task<Figure[]> RestoreAsync(LoadOptions options, int rate, string directory)
    {
        int megabytes = options.Megabytes ?? 1024;
        int keys = (int)(((long)megabytes << 20) / LargeValueBytes / PutsAtOnce * PutsAtOnce);
        (string member, string folder) = (Path.Combine(directory, "member"), Path.Combine(directory, "backups"));
        byte[] value = new byte[LargeValueBytes];
        Random.Shared.NextBytes(value);
        await using (KeyValueStore filled = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member }))
        {
            foreach (int[][] some in Enumerable.Range(0, keys).Chunk(PutsAtOnce).Chunk(32))
                await Task.WhenAll(some.Select(puts => filled.TransactAsync(Transaction.Always([.. puts.Select(Put)])).AsTask()));
        }
        long start = Stopwatch.GetTimestamp();
        List<double> beside = [];
        double saved;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = member, Backup = new BackupOptions { Folder = folder, Interval = Interval } }))
        {
            while (store.BackupStatus!.LastGood is null)
                beside.Add((await OpenLoop.RunAsync(rate, 1, _ => store.PutAsync(Key(Random.Shared.Next(keys)), value).AsTask())).Millis(0.99));
            saved = Stopwatch.GetElapsedTime(start).TotalSeconds;
        }
        Directory.Delete(member, recursive: true);

        RestoreOptions newest = new() { Folder = folder };
        double byTool = await TimeAsync(new KeyValueStoreOptions { DataDirectory = member }, store => RestorePoint.Find(newest).Restore(store));
        double bySetting = await TimeAsync(new KeyValueStoreOptions { DataDirectory = member, Restore = newest }, null);
        return
        [
            new Figure($"a full backup of {megabytes:N0} MiB of values beside those puts, verified", saved, "s"),
            new Figure("p99 of the puts meanwhile, in the median second", beside.Order().ElementAt(beside.Count / 2), "ms"),
            Figure.Below($"restoring {megabytes:N0} MiB as the tool does, until the first read", byTool, 15, "s"),
            new Figure("the same by the setting, through the log", bySetting, "s"),
        ];

        Operation Put(int number) => Operation.Put(Key(number), value);

        async Task<double> TimeAsync(KeyValueStoreOptions restored, Action<KeyValueStoreOptions>? before)
        {
            long began = Stopwatch.GetTimestamp();
            before?.Invoke(restored);
            double seconds;
            await using (KeyValueStore store = await KeyValueStore.OpenAsync(restored))
            {
                await store.GetAsync(Key(0));
                seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
                if (await store.CountAsync(KeyRange.All) != keys)
                    throw new InvalidOperationException("The restored store lacks keys.");
            }
            Directory.Delete(member, recursive: true);
            return seconds;
        }
    }

    private static byte[] Key(int number)
    {
        byte[] key = new byte[16];
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        return key;
    }
}
