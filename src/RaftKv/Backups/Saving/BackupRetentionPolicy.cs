namespace RaftKv.Backups;

/// <summary>
/// Decides which backup files to delete. Only scheduled full backups count toward <see cref="BackupOptions.Keep"/>, so an unscheduled one after a gap
/// does not shorten the restore window.
/// </summary>
/// <remarks>The listing may be incomplete, so the absence of one file never justifies the deletion of another.</remarks>
internal static class BackupRetentionPolicy
{
    /// <summary>
    /// The maximum number of unscheduled full backups. Older ones are deleted to bound the target's size, which leaves gaps in the restore window.
    /// </summary>
    public const int UnscheduledFullBackupsMax = 20;

    /// <summary>The files that are no longer needed, newest first so that an interrupted deletion leaves no orphans.</summary>
    /// <param name="history">The cluster's files.</param>
    /// <param name="state">Identifies the newest verified full backup.</param>
    /// <param name="keepCount">The number of scheduled full backups to keep.</param>
    public static IEnumerable<BackupFileName> FindOutdatedFiles(BackupHistory history, BackupState state, int keepCount)
    {
        BackupFileName[] fullBackups = [.. history.FullBackups.Where(history.Contains)];
        fullBackups = fullBackups[..(Array.IndexOf(fullBackups, state.LastFullBackup) + 1)];
        if (fullBackups.Length == 0)
            return [];
        int? oldestKeptIndex = IndexOfOldestKept(fullBackups, BackupFileName.NextGeneration(state.FullBackupGeneration), keepCount);
        BackupFileName[] oldFiles = oldestKeptIndex is { } index ? [.. FilesBefore(history, fullBackups[index])] : [];
        BackupFileName[] outdatedFullBackups =
        [
            .. oldFiles.Where(static file => file.IsFullBackup),
            .. fullBackups[(oldestKeptIndex ?? 0)..].Where(static file => file.FullBackupGeneration == 0).SkipLast(UnscheduledFullBackupsMax),
        ];
        IEnumerable<BackupFileName> unreachableFiles = history.RestorableFiles().Select(static entry => entry.Changes)
            .Except(PossiblyRestorableFiles(history, [.. oldFiles, .. outdatedFullBackups]));
        HashSet<BackupFileName> outdatedChangeFiles = [.. oldFiles, .. unreachableFiles];
        return history.ChangeFiles.Where(outdatedChangeFiles.Contains).Reverse().Concat(outdatedFullBackups.Reverse());
    }

    // Without its change file, a full backup sorts before the others of its revision, even if it is newer.
    private static IEnumerable<BackupFileName> FilesBefore(BackupHistory history, BackupFileName fullBackup) =>
        history.FullBackups.TakeWhile(other => other != fullBackup)
            .Where(other => history.Contains(other) || other.Revision < fullBackup.Revision || other.CapturedAt < fullBackup.CapturedAt)
            .Concat(history.ChangeFiles.TakeWhile(file => file.Id != fullBackup.Id));

    // Returns the change files that are restorable without the deleted files, if every other file that a name refers to exists. A change file with
    // an even ID refers to a full backup.
    private static IEnumerable<BackupFileName> PossiblyRestorableFiles(BackupHistory history, BackupFileName[] deletedFiles)
    {
        HashSet<long> fullBackupIds =
        [
            .. history.FullBackups.Concat(history.ChangeFiles.Where(static file => file.Id % 2 == 0)).Select(static file => file.Id)
                .Except(deletedFiles.Select(static file => file.Id)),
        ];
        HashSet<long> restorableIds = [];
        foreach (BackupFileName file in history.ChangeFiles.Except(deletedFiles))
        {
            if (!fullBackupIds.Contains(file.Id) && !restorableIds.Contains(file.ParentId) && !history.LacksParentOf(file))
                continue;
            restorableIds.Add(file.Id);
            yield return file;
        }
    }

    // Returns the index of the oldest full backup to keep. Counts generations rather than files, because two leaders may back up the same generation.
    // Skips the pending generation, which has no verified backup. Returns null if too few are listed, because any older file may
    // then belong to a generation that must be kept.
    private static int? IndexOfOldestKept(BackupFileName[] fullBackups, long pendingGeneration, int keepCount)
    {
        (int oldestKeptIndex, int scheduledCount) = (0, 0);
        for (int index = fullBackups.Length - 1; index >= 0; index--)
        {
            long generation = fullBackups[index].FullBackupGeneration;
            if (generation == 0 || generation == pendingGeneration)
                continue;
            if ((scheduledCount == 0 || generation != fullBackups[oldestKeptIndex].FullBackupGeneration) && scheduledCount++ == keepCount)
                return oldestKeptIndex;
            oldestKeptIndex = index;
        }
        return scheduledCount == keepCount ? oldestKeptIndex : null;
    }
}
