namespace RaftKv.Backups;

/// <summary>Keeps members that have lost their directories from serving an empty store beside the backups of the real one.</summary>
internal static class EarlierBackupDetector
{
    /// <summary>Returns the check for <see cref="Node.Start.NewStoreChecks"/>, or null if the options save no backups or restore one.</summary>
    public static Func<string?>? CreateCheck(KeyValueStoreOptions options, TimeProvider? timeoutClock, CancellationToken cancellationToken) =>
        options is { EnabledBackup: { } backup, Restore: null }
            ? () => FindObjection(backup, options.NewStoreChecks.SettingPrefix, timeoutClock, cancellationToken)
            : null;

    /// <summary>Whether the check reads a folder. Unlike a bucket, the same path may be another folder on each member.</summary>
    public static bool ChecksFolder(KeyValueStoreOptions options) =>
        options is { EnabledBackup.Folder: { } folder, Restore: null } && !BucketUrlResolver.IsBucketUrl(folder);

    // The names of backup files do not show the cluster's name, so every backup counts. The harmless remedy comes first, because a cluster that
    // restores another cluster's backups runs its queue items.
    private static string? FindObjection(BackupOptions backup, string prefix, TimeProvider? timeoutClock, CancellationToken cancellationToken)
    {
        string remedies = $"They may be another cluster's: then give this cluster an empty target of its own in {prefix}Backup:Folder (raftkv serve: "
            + "--backup-folder), and do not restore them. Only if they are this cluster's, and its data directories are lost, set "
            + $"{prefix}Restore:Folder (--restore-folder) to them on every member";
        string targetName = $"the backup target {LocalPathValidator.Redact(backup.Folder) ?? backup.Target!.ToString()}";
        try
        {
            using BackupReadAttempt attempt = new(timeoutClock, cancellationToken) { IdleTimeMax = backup.Timeout };
            IReadOnlyList<string> names = attempt.ListFileNames(BackupReader.ResolveTarget(backup.Folder, backup.Target));
            return names.Any(static name => BackupFileName.Parse(name) is not null)
                ? $"{targetName} holds backups. {remedies}"
                : null;
        }
        catch (Exception failure)
        {
            // The target may be application code, so it can throw any exception.
            return $"{targetName} cannot be read: {failure.Message.TrimEnd('.')}. Make it readable, because it may hold backups. {remedies}";
        }
    }
}
