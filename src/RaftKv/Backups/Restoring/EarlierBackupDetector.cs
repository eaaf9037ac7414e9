namespace RaftKv.Backups;

/// <summary>Keeps members that have lost their directories from serving an empty store beside the backups of the real one.</summary>
internal static class EarlierBackupDetector
{
    /// <summary>Returns the check for <see cref="Node.Start.NewStoreChecks"/>, or null if the options save no backups or restore one.</summary>
    public static Func<string?>? CreateCheck(KeyValueStoreOptions options, TimeProvider? timeoutClock, CancellationToken cancellationToken) =>
        options is { Backup: { } backup, Restore: null }
            ? () => FindObjection(backup, options.NewStoreChecks.SettingPrefix, timeoutClock, cancellationToken)
            : null;

    // The names of backup files do not show the cluster's name, so every backup counts.
    private static string? FindObjection(BackupOptions backup, string prefix, TimeProvider? timeoutClock, CancellationToken cancellationToken)
    {
        string remedies = $"To restore the backups, set {prefix}Restore:Folder (raftkv serve: --restore-folder) to them on every member. To start "
            + $"empty, set {prefix}Backup:Folder (--backup-folder) to an empty folder";
        string targetName = $"the backup target {LocalPathValidator.Redact(backup.Folder) ?? backup.Target!.ToString()}";
        try
        {
            using BackupReadAttempt attempt = new(timeoutClock, cancellationToken) { IdleTimeMax = backup.Timeout };
            IReadOnlyList<string> names = attempt.ListFileNames(BackupReader.ResolveTarget(backup.Folder, backup.Target));
            return names.Any(static name => BackupFileName.Parse(name) is not null)
                ? $"{targetName} holds backups, so this cluster's data directories seem to be lost. {remedies}"
                : null;
        }
        catch (Exception failure)
        {
            // The target may be application code, so it can throw any exception.
            return $"{targetName} cannot be read, and may hold this cluster's data: {failure.Message.TrimEnd('.')}. Make it readable. {remedies}";
        }
    }
}
