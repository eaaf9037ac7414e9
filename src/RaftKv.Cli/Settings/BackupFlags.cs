using RaftKv.Backups;

namespace RaftKv.Cli.Settings;

/// <summary>Reads the backup and restore flags.</summary>
internal static class BackupFlags
{
    /// <exception cref="SettingsException">A backup flag is set without <c>--backup-folder</c>.</exception>
    public static BackupOptions? Backup(FlagValues values) => Folder(values, "backup", "interval", "full-interval", "keep") is { } folder
        ? new BackupOptions
        {
            Folder = folder,
            Interval = Interval(values, "backup-interval"),
            FullInterval = Interval(values, "backup-full-interval"),
            Keep = (int)Math.Clamp(values.Number("backup-keep"), 0, int.MaxValue),
        }
        : null;

    /// <exception cref="SettingsException">A restore flag is set without <c>--restore-folder</c>, or the time is invalid.</exception>
    public static RestoreOptions? Restore(FlagValues values) => Folder(values, "restore", "revision", "time", "history") is { } folder
        ? new RestoreOptions
        {
            Folder = folder,
            Revision = values.Number("restore-revision"),
            Time = Time("--restore-time", values.Path("restore-time")),
            History = values.Path("restore-history"),
        }
        : null;

    /// <summary>Validates the folders or URLs. Returns the error message, or null.</summary>
    public static string? Mistake(FlagValues values)
    {
        (string? backup, string? restore) = (values.Path("backup-folder"), values.Path("restore-folder"));
        return BucketUrl.Mistake("--backup-folder", backup) ?? PathText.Mistake("--backup-folder", BucketUrl.PathOrNull(backup))
            ?? BucketUrl.Mistake("--restore-folder", restore) ?? PathText.MistakeUnlessPresent("--restore-folder", BucketUrl.PathOrNull(restore));
    }

    /// <exception cref="SettingsException">The text is not a valid time.</exception>
    public static DateTimeOffset? Time(string flag, string? text) =>
        text is null ? null : TimestampText.Parse(text) ?? throw new SettingsException($"{flag} is \"{text}\", but must be {TimestampText.Wanted}");

    private static TimeSpan Interval(FlagValues values, string name) => values.File is not null && values.Duration(name).TotalMilliseconds < 10
        ? throw new SettingsException($"{values.File}: {name} is {values.Text(name)}, which is less than 10 ms. As in etcd, a number in a "
            + "configuration file means nanoseconds; add a unit, as in 30s or 24h")
        : values.Duration(name);

    // A related flag without the folder is an error, because the operator evidently expects a backup or a restore.
    private static string? Folder(FlagValues values, string group, params string[] details) => values.Path($"{group}-folder")
        ?? (Array.Find(details, detail => values.IsSet($"{group}-{detail}")) is { } given
            ? throw new SettingsException($"--{group}-{given} needs --{group}-folder")
            : null);
}
