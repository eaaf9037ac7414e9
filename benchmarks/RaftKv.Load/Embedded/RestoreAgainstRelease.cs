using System.Collections.Concurrent;
using System.Diagnostics;
using RaftKv.Released;

namespace RaftKv.Load.Embedded;

/// <summary>
/// Restores a day's change files from a target with the latency of a bucket, with today's libraries and with those of a release. The release writes
/// the files, so that both can read them. The restores mostly wait, so the release's runs concurrently with the others.
/// </summary>
internal sealed class RestoreAgainstRelease : IMeasurement
{
    private const int FilesPerDay = 8640;
    private const int LatencyMilliseconds = 30;
    private const double FailingShare = 0.1;

    public string Name => "restore-release";

    /// <summary>Saves one put in each change file, and returns the last revision. Runs with the libraries that this copy was loaded with.</summary>
    public static async Task<long> SaveAsync(ConcurrentDictionary<string, byte[]> files, string directory, int count, int size)
    {
        BackupOptions backup = new() { Target = new SlowTarget(files, 0, 0), Interval = TimeSpan.FromMilliseconds(10) };
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = directory, Backup = backup });
        long revision = 0;
        for (int saved = 0; saved < count; saved++)
        {
            revision = (await store.PutAsync(Backups.Key(saved), new byte[size])).Revision;
            while (store.BackupStatus!.Revision < revision)
                await Task.Delay(1);
        }
        return revision;
    }

    /// <summary>Returns the seconds that the restore took. Runs with the libraries that this copy was loaded with.</summary>
    public static Task<double> RestoreAsync(ConcurrentDictionary<string, byte[]> files, string directory, long revision, double failingShare) =>
        Task.Factory.StartNew(
            () =>
            {
                long start = Stopwatch.GetTimestamp();
                RestorePoint point = RestorePoint.Find(new RestoreOptions { Target = new SlowTarget(files, LatencyMilliseconds, failingShare) });
                return point.Restore(new KeyValueStoreOptions { DataDirectory = directory }, revisionBump: 0) == revision
                    ? Stopwatch.GetElapsedTime(start).TotalSeconds
                    : throw new InvalidOperationException($"The restore did not reach revision {revision}.");
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        if (options.Release is not { } clone)
            return [Figure.Failure(Name, "--release does not name a built clone of a release")];
        LibraryContext release = new(ReleaseClone.LibrariesOf(clone, "RaftKv"));
        ConcurrentDictionary<string, byte[]> files = [];
        int count = options.Keys ?? FilesPerDay;
        long revision = await release.Call<Task<long>>(GetType(), nameof(SaveAsync), files, Path.Combine(directory, "saved"), count, options.Size);

        Task<double> released = release.Call<Task<double>>(GetType(), nameof(RestoreAsync), files, Path.Combine(directory, "release"), revision, 0.0);
        double today = await RestoreAsync(files, Path.Combine(directory, "today"), revision, 0);
        double failing = await RestoreAsync(files, Path.Combine(directory, "failing"), revision, FailingShare);
        double before = await released;
        string what = $"restore of {count:N0} change files at {LatencyMilliseconds} ms a request";
        return
        [
            Figure.Against($"{what}; the release", today, before, "s", "under 0.1 x", today < before / 10),
            new Figure($"{what}, a tenth of which fail", failing, "s") { Target = "completes", Passes = true },
        ];
    }

    private sealed class SlowTarget(ConcurrentDictionary<string, byte[]> files, int milliseconds, double failingShare) : IBackupTarget
    {
        public async Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
        {
            using MemoryStream copy = new();
            await content.CopyToAsync(copy, cancellationToken);
            files[name] = copy.ToArray();
        }

        public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) =>
            RequestAsync<Stream>(() => new MemoryStream(files[name], writable: false), cancellationToken);

        public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
            RequestAsync<IReadOnlyList<string>>(() => [.. files.Keys], cancellationToken);

        public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
            RequestAsync(() => files.TryRemove(name, out _), cancellationToken);

        private async Task<T> RequestAsync<T>(Func<T> serve, CancellationToken cancellationToken)
        {
            await Task.Delay(milliseconds, cancellationToken);
            return Random.Shared.NextDouble() < failingShare ? throw new IOException("503 SlowDown") : serve();
        }
    }
}
