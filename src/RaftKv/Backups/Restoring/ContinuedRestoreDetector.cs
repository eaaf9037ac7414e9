namespace RaftKv.Backups;

/// <summary>
/// Refuses a restore by settings that were left in place after an earlier restore. The cluster would silently lose all that it has saved since.
/// </summary>
internal static class ContinuedRestoreDetector
{
    /// <param name="options">The member's options.</param>
    /// <param name="plan">What the restore settings choose.</param>
    /// <param name="createReader">Creates the reader for a folder or a target.</param>
    /// <exception cref="RaftKvException">A cluster that ran with the same settings has saved a later history.</exception>
    public static void ThrowIfContinued(KeyValueStoreOptions options, RestorePlan plan, Func<string?, IBackupTarget?, BackupReader> createReader)
    {
        if (ContinuedRestoreMarker.DigestOf(options) is not { } digest)
            return;
        RestoreOptions restore = options.Restore!;
        ThrowIfMarked(createReader(restore.Folder, restore.Target));
        // The restored cluster may save elsewhere. A history alone is no fixed state then, because a test cluster can follow production's.
        if (options.EnabledBackup is { } backup && restore is not { Revision: 0, Time: null })
            ThrowIfMarked(createReader(backup.Folder, backup.Target));

        void ThrowIfMarked(BackupReader reader)
        {
            IReadOnlyList<string> names = reader.ListFileNames();
            BackupHistoryGraph graph = new(names);
            foreach (ContinuedRestoreMarker marker in names.Select(ContinuedRestoreMarker.Parse).OfType<ContinuedRestoreMarker>())
            {
                // A cluster that was given the settings in advance, to return to its own past, has marked the history that they choose.
                if (marker.SettingsDigest == digest && graph.GetHistory(marker.HistoryId) is { FullBackups.Count: > 0 } successor
                    && plan.ReplacedHistories.Prepend(plan.History).All(history => history.Id != marker.HistoryId))
                    throw CreateRefusal(options, plan, reader, marker, successor.NewestChangeFile);
            }
        }
    }

    private static RaftKvException CreateRefusal(
        KeyValueStoreOptions options, RestorePlan plan, BackupReader reader, ContinuedRestoreMarker marker, BackupFileName newestFile)
    {
        (RestoreOptions restore, string section) = (options.Restore!, $"{options.NewStoreChecks.SettingPrefix}Restore");
        bool namesHistory = !string.IsNullOrEmpty(restore.History);
        string?[] names = [restore.Revision == 0 ? null : "Revision", restore.Time is null ? null : "Time", namesHistory ? "History" : null];
        string settings = string.Join(" and ", names.OfType<string>().Select(name => $"{section}:{name} (--restore-{name.ToLowerInvariant()})"));
        return BackupCatalog.CreateRestoreError(
            $"Revision {plan.Revision} is not restored again, because that restore has already been continued: {reader} has later backups, up to "
            + $"revision {newestFile.Revision} of {BackupFileName.ToDisplayString(newestFile.CapturedAt)}. To restore the newest state from there, "
            + $"remove {settings}. To repeat the restore on purpose, "
            + (namesHistory ? "" : $"set {section}:History to {BackupFileName.ToDisplayString(plan.History.Id)}, or ")
            + $"delete the file {marker} there.");
    }
}
