using Microsoft.Extensions.Logging;
using RaftKv.Encryption;
using RaftKv.Housekeeping;

namespace RaftKv.Backups;

/// <summary>A copy of the backup options, taken when the store is opened.</summary>
internal sealed class BackupSettings(KeyValueStoreOptions storeOptions, BackupOptions options)
{
    public IBackupTarget Target { get; } = BackupReader.ResolveTarget(options.Folder, options.Target);

    public BackupKeyRing EncryptionKeys { get; } = storeOptions.CreateBackupKeyRing();

    public TimeSpan Interval { get; } = options.Interval;

    public TimeSpan FullBackupInterval { get; } = options.FullInterval;

    public TimeSpan Timeout { get; } = options.Timeout;

    public int FullBackupsToKeep { get; } = options.Keep;

    public string ClusterId { get; } = storeOptions.ClusterId;

    /// <inheritdoc cref="KeyValueStoreOptions.MayBeRestoreDrill"/>
    public bool MayBeRestoreDrill { get; } = storeOptions.MayBeRestoreDrill;

    /// <inheritdoc cref="Node.Start.NewStoreChecks.SettingPrefix"/>
    public string SettingPrefix { get; } = storeOptions.NewStoreChecks.SettingPrefix;

    /// <inheritdoc cref="ContinuedRestoreMarker.DigestOf"/>
    public uint? RestoreSettingsDigest { get; } = ContinuedRestoreMarker.DigestOf(storeOptions);

    public ILogger Logger { get; } = StoreLogMessages.CreateLogger(storeOptions);

    /// <summary>The wall-clock time, truncated to milliseconds as in file names.</summary>
    public DateTimeOffset WallClockNow => DateTimeOffset.FromUnixTimeMilliseconds(storeOptions.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds());

    /// <summary>A reading of the monotonic clock.</summary>
    public long MonotonicTimestamp => storeOptions.TimeProvider.GetTimestamp();

    public TimeSpan ElapsedBetween(long startTimestamp, long endTimestamp) =>
        endTimestamp > startTimestamp ? storeOptions.TimeProvider.GetElapsedTime(startTimestamp, endTimestamp) : TimeSpan.Zero;
}
