using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>One member with a large store: the time of a full backup beside a light load, its cost to writers, and the time of a restore.</summary>
internal sealed class FullBackups : IMeasurement
{
    private const int ValueBytes = 1000;
    private const int PutsAtOnce = 128;
    private const int SecondsMax = 20;

    private readonly byte[] _value = new byte[ValueBytes];
    private int _keys;

    public string Name => "full-backup";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        (int megabytes, int rate) = (options.Megabytes ?? 1024, options.Rates?[0] ?? 2000);
        (string member, string folder) = (Path.Combine(directory, "member"), Path.Combine(directory, "backups"));
        _keys = (int)(((long)megabytes << 20) / ValueBytes / PutsAtOnce * PutsAtOnce);
        Random.Shared.NextBytes(_value);
        List<double> without = [], beside = [];
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member }))
        {
            foreach (int[][] some in Enumerable.Range(0, _keys).Chunk(PutsAtOnce).Chunk(32))
                await Task.WhenAll(some.Select(puts => store.TransactAsync(Transaction.Always([.. puts.Select(Put)])).AsTask()));
        }
        // Opened again like the store that saves the backup, so that both start with an empty page cache.
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member }))
        {
            while (without.Count < options.Seconds)
                without.Add(await WriteForASecondAsync(store, rate));
        }
        long start = Stopwatch.GetTimestamp();
        double saved;
        BackupOptions backup = new() { Folder = folder, Interval = TimeSpan.FromSeconds(5) };
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member, Backup = backup }))
        {
            while (store.BackupStatus!.LastGood is null)
                beside.Add(await WriteForASecondAsync(store, rate));
            saved = Stopwatch.GetElapsedTime(start).TotalSeconds;
        }
        Directory.Delete(member, recursive: true);

        RestoreOptions newest = new() { Folder = folder };
        double byTool = await RestoreAsync(new KeyValueStoreOptions { DataDirectory = member }, store => RestorePoint.Find(newest).Restore(store));
        double bySetting = await RestoreAsync(new KeyValueStoreOptions { DataDirectory = member, Restore = newest }, null);
        (double plain, double saving) = (Timing.Median(without), Timing.Median(beside));
        return
        [
            Figure.Below($"full backup of {megabytes:N0} MiB, verified", saved, SecondsMax, "s"),
            new Figure($"p99 of {rate:N0} puts/s before the backup", plain, "ms"),
            Figure.Against($"p99 of {rate:N0} puts/s during the backup", saving, plain, "ms", "at most 2 x", saving <= 2 * plain),
            Figure.Below($"restore of {megabytes:N0} MiB with `raftkv`", byTool, SecondsMax, "s"),
            Figure.Below($"restore of {megabytes:N0} MiB with the `Restore` setting", bySetting, SecondsMax, "s"),
        ];
    }

    private Operation Put(int number) => Operation.Put(Backups.Key(number), _value);

    // Returns the p99.
    private async Task<double> WriteForASecondAsync(KeyValueStore store, int rate) =>
        (await OpenLoop.RunAsync(rate, 1, _ => store.PutAsync(Backups.Key(Random.Shared.Next(_keys)), _value).AsTask())).Millis(0.99);

    // Returns the seconds until the first read.
    private async Task<double> RestoreAsync(KeyValueStoreOptions restored, Action<KeyValueStoreOptions>? before)
    {
        long start = Stopwatch.GetTimestamp();
        before?.Invoke(restored);
        double seconds;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(restored))
        {
            await store.GetAsync(Backups.Key(0));
            seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            if (await store.CountAsync(KeyRange.All) != _keys)
                throw new InvalidOperationException("The restored store lacks keys.");
        }
        Directory.Delete(restored.DataDirectory!, recursive: true);
        return seconds;
    }
}
