using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>One member with a large store: the time of a full backup beside a light load, its cost to writers, and the time of a restore.</summary>
internal sealed class FullBackups : IMeasurement
{
    public const int ValueBytes = 1000;
    public const int Rate = 2000;

    private const int PutsAtOnce = 128;
    private const int SecondsMax = 20;

    public string Name => "full-backup";

    /// <summary>
    /// Fills a store with random values, and saves its first backup under load. Returns the seconds until the backup was verified, and the writers'
    /// p99 in milliseconds before and during it. Runs with the libraries that this copy was loaded with.
    /// </summary>
    public static async Task<(double Seconds, double Before, double During)> SaveAsync(string directory, int keys, int rate, int secondsBefore)
    {
        string member = Path.Combine(directory, "member");
        List<double> without = [], beside = [];
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member }))
        {
            foreach (int[][] some in Enumerable.Range(0, keys).Chunk(PutsAtOnce).Chunk(32))
                await Task.WhenAll(some.Select(puts => store.TransactAsync(Transaction.Always([.. puts.Select(Put)])).AsTask()));
        }
        // Opened again like the store that saves the backup, so that both start with an empty page cache.
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member }))
        {
            while (without.Count < secondsBefore)
                without.Add(await WriteForASecondAsync(store, keys, rate));
        }
        long start = Stopwatch.GetTimestamp();
        double saved;
        BackupOptions backup = new() { Folder = Folder(directory), Interval = TimeSpan.FromSeconds(5) };
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member, Backup = backup }))
        {
            Task<double> saving = Task.Run(async () =>
            {
                while (store.BackupStatus!.LastGood is null)
                    await Task.Delay(20);
                return Stopwatch.GetElapsedTime(start).TotalSeconds;
            });
            do
                beside.Add(await WriteForASecondAsync(store, keys, rate));
            while (!saving.IsCompleted);
            saved = await saving;
        }
        Directory.Delete(member, recursive: true);
        return (saved, Timing.Median(without), Timing.Median(beside));
    }

    /// <summary>
    /// Restores the backup of <see cref="SaveAsync"/>, and returns the seconds until the first read. Runs with the libraries that this copy was
    /// loaded with.
    /// </summary>
    public static async Task<double> RestoreAsync(string directory, int keys, bool isBySetting)
    {
        RestoreOptions newest = new() { Folder = Folder(directory) };
        KeyValueStoreOptions restored = new() { DataDirectory = Path.Combine(directory, "restored"), Restore = isBySetting ? newest : null };
        long start = Stopwatch.GetTimestamp();
        if (!isBySetting)
            RestorePoint.Find(newest).Restore(restored);
        double seconds;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(restored))
        {
            await store.GetAsync(Backups.Key(0));
            seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            if (await store.CountAsync(KeyRange.All) != keys)
                throw new InvalidOperationException("The restored store lacks keys.");
        }
        Directory.Delete(restored.DataDirectory, recursive: true);
        return seconds;
    }

    public static int KeysIn(int megabytes) => (int)(((long)megabytes << 20) / ValueBytes);

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        (int megabytes, int rate) = (options.Megabytes ?? 1024, options.Rates?[0] ?? Rate);
        (double saved, double plain, double saving) = await SaveAsync(directory, KeysIn(megabytes), rate, options.Seconds);
        double byTool = await RestoreAsync(directory, KeysIn(megabytes), isBySetting: false);
        double bySetting = await RestoreAsync(directory, KeysIn(megabytes), isBySetting: true);
        return
        [
            Figure.Below($"full backup of {megabytes:N0} MiB, verified", saved, SecondsMax, "s"),
            new Figure($"p99 of {rate:N0} puts/s before the backup", plain, "ms"),
            Figure.Against($"p99 of {rate:N0} puts/s during the backup", saving, plain, "ms", "at most 2 x", saving <= 2 * plain),
            Figure.Below($"restore of {megabytes:N0} MiB with `raftkv`", byTool, SecondsMax, "s"),
            Figure.Below($"restore of {megabytes:N0} MiB with the `Restore` setting", bySetting, SecondsMax, "s"),
        ];
    }

    private static string Folder(string directory) => Path.Combine(directory, "backups");

    private static Operation Put(int number) => Operation.Put(Backups.Key(number), Value());

    // Each value differs, because a backup would compress equal ones to almost nothing.
    private static byte[] Value()
    {
        byte[] value = new byte[ValueBytes];
        Random.Shared.NextBytes(value);
        return value;
    }

    // Returns the p99.
    private static async Task<double> WriteForASecondAsync(KeyValueStore store, int keys, int rate) =>
        (await OpenLoop.RunAsync(rate, 1, _ => store.PutAsync(Backups.Key(Random.Shared.Next(keys)), Value()).AsTask())).Millis(0.99);
}
