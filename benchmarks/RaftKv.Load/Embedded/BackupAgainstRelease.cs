using RaftKv.Released;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>
/// The size of a full backup and of a state transfer for each size of value. Then the times of <see cref="FullBackups"/>, with today's libraries and
/// with those of a release.
/// </summary>
internal sealed class BackupAgainstRelease : IMeasurement
{
    private const int LiveMegabytes = 20;
    private const int BytesPerTransaction = 500_000;
    private const int TargetFromBytes = 1000;
    private const int SecondsBefore = 5;

    private static readonly int[] ValueSizes = [100, 500, 1000, 1500, 2100, 4200, 8300, 100_000];

    public string Name => "backup-release";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int megabytes = options.Megabytes ?? 1024;
        long liveBytes = Math.Clamp(megabytes / 16, 1, LiveMegabytes) * 1_000_000L;
        List<Figure> figures = [];
        foreach (bool isJson in (bool[])[false, true])
        {
            foreach (int size in ValueSizes)
                figures.AddRange(await SizesAsync(directory, liveBytes, size, isJson, overwrites: 0));
            figures.AddRange(await SizesAsync(directory, liveBytes, TargetFromBytes, isJson, overwrites: 3));
        }
        figures.AddRange(options.Release is { } clone
            ? await TimesAsync(clone, directory, megabytes, options.Rates?[0] ?? FullBackups.Rate)
            : [Figure.Failure(Name, "--release does not name a built clone of a release")]);
        return figures;
    }

    private static async Task<Figure[]> TimesAsync(string clone, string directory, int megabytes, int rate)
    {
        LibraryContext release = new(ReleaseClone.LibrariesOf(clone, "RaftKv"));
        (int keys, string old, string today) = (FullBackups.KeysIn(megabytes), Path.Combine(directory, "release"), Path.Combine(directory, "today"));
        (double saved, double plain, double saving) = await FullBackups.SaveAsync(today, keys, rate, SecondsBefore);
        double restored = await FullBackups.RestoreAsync(today, keys, isBySetting: true);
        Directory.Delete(today, recursive: true);
        (double oldSaved, _, _) =
            await release.Call<Task<(double, double, double)>>(typeof(FullBackups), nameof(FullBackups.SaveAsync), old, keys, rate, 1);
        double oldRestored = await release.Call<Task<double>>(typeof(FullBackups), nameof(FullBackups.RestoreAsync), old, keys, true);
        return
        [
            Figure.Against($"full backup of {megabytes:N0} MiB, verified; the release", saved, oldSaved, "s", "at most 1/3", 3 * saved <= oldSaved),
            Figure.Against($"p99 of {rate:N0} puts/s during the backup; before it", saving, plain, "ms", "at most 2 x", saving <= 2 * plain),
            Figure.Against(
                $"restore of {megabytes:N0} MiB by the setting; the release", restored, oldRestored, "s", "at most 1/3", 3 * restored <= oldRestored),
        ];
    }

    // Measures the bytes for each byte of live keys and values. After overwrites, the store is compacted just before it is copied.
    private static async Task<Figure[]> SizesAsync(string directory, long liveBytes, int size, bool isJson, int overwrites)
    {
        string root = Path.Combine(directory, "sizes");
        KeyValueStoreOptions member = new() { DataDirectory = Path.Combine(root, "member") };
        (int keys, Random random) = ((int)(liveBytes / size), new Random(size));
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(member))
        {
            long revision = 0;
            for (int round = 0; round <= overwrites; round++)
            {
                foreach (int[] some in Enumerable.Range(0, keys).Chunk(Math.Min(128, BytesPerTransaction / size)))
                {
                    Operation[] puts = [.. some.Select(number => Operation.Put(Backups.Key(number), Value(random, size, isJson)))];
                    revision = (await store.TransactAsync(Transaction.Always(puts))).Revision;
                }
            }
            if (overwrites > 0)
                await store.CompactAsync(revision);
        }
        long transfer = await TransferBytesAsync(member);
        long backup = await BackupBytesAsync(member.DataDirectory, Path.Combine(root, "backups"));
        Directory.Delete(root, recursive: true);

        string what = $"{size:N0} B of {(isJson ? "JSON" : "random bytes")}{(overwrites > 0 ? ", overwritten and compacted" : "")}";
        return [Size($"full backup, {what}", backup), Size($"state transfer, {what}", transfer)];

        Figure Size(string name, long bytes)
        {
            (double ratio, double target) = ((double)bytes / keys / (size + Backups.Key(0).Length), isJson ? 0.5 : 1.15);
            return size < TargetFromBytes ? new Figure(name, ratio, "x live data") : Figure.Below(name, ratio, target, "x live data");
        }
    }

    private static byte[] Value(Random random, int size, bool isJson)
    {
        if (isJson)
            return JsonOrders.Next(random, size);
        byte[] value = new byte[size];
        random.NextBytes(value);
        return value;
    }

    // A single-file backup and a state transfer are the same dump of the store.
    private static async Task<long> TransferBytesAsync(KeyValueStoreOptions member)
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(member);
        using MemoryStream dump = new();
        await store.BackupAsync(dump);
        return dump.Length;
    }

    private static async Task<long> BackupBytesAsync(string member, string folder)
    {
        BackupOptions backup = new() { Folder = folder, Interval = TimeSpan.FromMilliseconds(100) };
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member, Backup = backup });
        while (store.BackupStatus!.LastGood is null)
            await Task.Delay(10);
        return new DirectoryInfo(folder).GetFiles("*.full").Single().Length;
    }
}
