using System.Diagnostics;
using System.Security.Cryptography;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>What encryption adds to a verified full backup into a folder, and to its restore. Runs with and without a key alternate.</summary>
internal sealed class BackupEncryption : IMeasurement
{
    private const int ValueBytes = 16_000;
    private const int PutsAtOnce = 64;
    private const int Rounds = 3;
    private const double RatioMax = 1.15;

    private readonly string _key = RandomNumberGenerator.GetHexString(64);

    public string Name => "backup-encryption";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int megabytes = options.Megabytes ?? 256;
        int keys = (int)(((long)megabytes << 20) / ValueBytes);
        string member = Path.Combine(directory, "member");
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = member }))
        {
            // Random values do not compress, so every byte has to be encrypted.
            foreach (int[] numbers in Enumerable.Range(0, keys).Chunk(PutsAtOnce))
            {
                await store.TransactAsync(Transaction.Always(
                    [.. numbers.Select(static number => Operation.Put(Backups.Key(number), RandomNumberGenerator.GetBytes(ValueBytes)))]));
            }
        }
        List<(double Backup, double Restore)> plain = [], encrypted = [];
        for (int round = 0; round < Rounds; round++)
        {
            plain.Add(await MeasureAsync(directory, member, keys, encrypts: false));
            encrypted.Add(await MeasureAsync(directory, member, keys, encrypts: true));
        }
        return
        [
            Compare($"encrypted full backup of {megabytes:N0} MiB; plain", static times => times.Backup),
            Compare($"encrypted restore of {megabytes:N0} MiB; plain", static times => times.Restore),
        ];

        Figure Compare(string what, Func<(double Backup, double Restore), double> select)
        {
            (double with, double without) = (Timing.Median([.. encrypted.Select(select)]), Timing.Median([.. plain.Select(select)]));
            return Figure.Against(what, with, without, "s", $"at most {RatioMax} x", with <= RatioMax * without);
        }
    }

    private async Task<(double Backup, double Restore)> MeasureAsync(string directory, string member, int keys, bool encrypts)
    {
        string folder = Path.Combine(directory, "backups");
        double saved;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = member,
            Backup = new() { Folder = folder, Interval = TimeSpan.FromMilliseconds(20) },
            BackupEncryptionKey = encrypts ? _key : null,
            PreviousBackupEncryptionKey = _key,
        }))
        {
            // The folder is empty, so the leader begins with a full backup.
            (long start, DateTimeOffset began) = (Stopwatch.GetTimestamp(), TimeProvider.System.GetUtcNow());
            while (store.BackupStatus is not { Failure: null, LastGood: { } good } || good < began)
                await Task.Delay(TimeSpan.FromMilliseconds(5), TimeProvider.System);
            saved = Stopwatch.GetElapsedTime(start).TotalSeconds;
        }
        KeyValueStoreOptions restored = new() { DataDirectory = Path.Combine(directory, "restored"), BackupEncryptionKey = encrypts ? _key : null };
        long restoreStart = Stopwatch.GetTimestamp();
        RestorePoint.Find(new RestoreOptions { Folder = folder }).Restore(restored);
        double seconds = Stopwatch.GetElapsedTime(restoreStart).TotalSeconds;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(restored))
        {
            if (await store.CountAsync(KeyRange.All) != keys)
                throw new InvalidOperationException("The restored store lacks keys.");
        }
        Directory.Delete(restored.DataDirectory, recursive: true);
        Directory.Delete(folder, recursive: true);
        return (saved, seconds);
    }
}
