using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Diagnostics;

namespace RaftKv.Load.Embedded;

/// <summary>What continuous backups cost writers, and how much is lost with all disks.</summary>
internal sealed class Backups : IMeasurement
{
    private const int Keys = 100_000;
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
        Task<Sample> load = OpenLoop.RunAsync(rate, options.Seconds, PutAsync);
        double lost = 0;
        // If the disks were gone now: the age of the oldest acknowledged write that the folder lacks.
        for (; saves && !load.IsCompleted; await Task.Delay(Look))
        {
            if (acknowledged.TryGetValue(RestorePoint.Find(new RestoreOptions { Folder = folder }).Revision + 1, out long since))
                lost = Math.Max(lost, (Stopwatch.GetElapsedTime(since) + Look).TotalSeconds);
        }
        return ((await load).Millis(0.99), lost);
    }

    public static byte[] Key(int number)
    {
        byte[] key = new byte[16];
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        return key;
    }
}
