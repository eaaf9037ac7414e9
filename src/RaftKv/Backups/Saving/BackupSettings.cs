using Microsoft.Extensions.Logging;
using RaftKv.Encryption;
using RaftKv.Housekeeping;

namespace RaftKv.Backups;

/// <summary>A copy of the backup options, taken when the store is opened.</summary>
internal sealed class BackupSettings(KeyValueStoreOptions store, BackupOptions options)
{
    public IBackupTarget Target { get; } = BackupReader.TargetOf(options.Folder, options.Target);

    public BackupKeys Keys { get; } = store.ReadBackupKeys();

    public TimeSpan Interval { get; } = options.Interval;

    public TimeSpan FullInterval { get; } = options.FullInterval;

    public TimeSpan Timeout { get; } = options.Timeout;

    public int Keep { get; } = options.Keep;

    public string ClusterId { get; } = store.ClusterId;

    public ILogger Logger { get; } = StoreLog.Of(store);

    /// <summary>The wall-clock time, truncated to milliseconds as in file names.</summary>
    public DateTimeOffset Now => DateTimeOffset.FromUnixTimeMilliseconds(store.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds());

    /// <summary>A reading of the monotonic clock.</summary>
    public long Timestamp => store.TimeProvider.GetTimestamp();

    /// <summary>
    /// Warns if the backup folder is inside the data directory. This is not an error: earlier releases accepted it, and such a backup still protects
    /// against accidentally deleted keys.
    /// </summary>
    public void WarnIfInsideDataDirectory()
    {
        if (BucketUrl.PathOrNull(options.Folder) is { } folder && options.Target is null && !string.IsNullOrWhiteSpace(store.DataDirectory)
            && PathText.IsInside(folder, store.DataDirectory))
        {
            BackupLog.InsideDataDirectory(Logger, folder, store.DataDirectory);
        }
    }

    public TimeSpan ElapsedBetween(long start, long end) => end > start ? store.TimeProvider.GetElapsedTime(start, end) : TimeSpan.Zero;
}
