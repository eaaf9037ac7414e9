using RaftKv.Backups;

namespace RaftKv.Cli.Settings;

/// <summary>What the flags say of backups, and of the one that a new cluster begins with.</summary>
internal static class BackupFlags
{
    /// <exception cref="SettingsException">Details are given without the folder.</exception>
    public static BackupOptions? Backup(FlagValues values) => Folder(values, "backup", "interval", "full-interval", "keep") is { } folder
        ? new BackupOptions
        {
            Folder = folder,
            Interval = Interval(values, "backup-interval"),
            FullInterval = Interval(values, "backup-full-interval"),
            Keep = (int)Math.Clamp(values.Number("backup-keep"), 0, int.MaxValue),
        }
        : null;

    /// <exception cref="SettingsException">Details are given without the folder, or the time is none.</exception>
    public static RestoreOptions? Restore(FlagValues values) => Folder(values, "restore", "revision", "time", "history") is { } folder
        ? new RestoreOptions
        {
            Folder = folder,
            Revision = values.Number("restore-revision"),
            Time = Time("--restore-time", values.Path("restore-time")),
            History = values.Path("restore-history"),
        }
        : null;

    /// <summary>What is wrong with the folders or URLs; null if nothing is.</summary>
    public static string? Mistake(FlagValues values)
    {
        (string? backup, string? restore) = (values.Path("backup-folder"), values.Path("restore-folder"));
        return BucketUrl.Mistake("--backup-folder", backup) ?? PathText.Mistake("--backup-folder", BucketUrl.PathOrNull(backup))
            ?? BucketUrl.Mistake("--restore-folder", restore) ?? PathText.MistakeUnlessPresent("--restore-folder", BucketUrl.PathOrNull(restore));
    }

    /// <exception cref="SettingsException">The text is no time.</exception>
    public static DateTimeOffset? Time(string flag, string? text) =>
        text is null ? null : Moments.Parse(text) ?? throw new SettingsException($"{flag} is \"{text}\", but must be {Moments.Wanted}");

    private static TimeSpan Interval(FlagValues values, string name) => values.File is not null && values.Duration(name).TotalMilliseconds < 10
        ? throw new SettingsException($"{values.File}: {name} is {values.Text(name)}, which is less than 10 ms. As in etcd, a number in a "
            + "configuration file means nanoseconds; add a unit, as in 30s or 24h")
        : values.Duration(name);

    // Whoever sets a detail believes that there are backups, or that one is restored.
    private static string? Folder(FlagValues values, string group, params string[] details) => values.Path($"{group}-folder")
        ?? (Array.Find(details, detail => values.IsSet($"{group}-{detail}")) is { } given
            ? throw new SettingsException($"--{group}-{given} needs --{group}-folder")
            : null);
}
