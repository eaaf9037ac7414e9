namespace RaftKv.Backups;

/// <summary>
/// Decides which backup files to delete. Only scheduled full backups count toward <see cref="BackupOptions.Keep"/>, so an unscheduled one after a gap
/// does not shorten the restore window.
/// </summary>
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
        int oldestKeptIndex = IndexOfOldestKept(fullBackups, BackupFileName.NextGeneration(state.FullBackupGeneration), keepCount);
        BackupFileName[] outdatedFullBackups =
        [
            .. history.FullBackups.TakeWhile(fullBackup => fullBackup != fullBackups[oldestKeptIndex]),
            .. fullBackups[oldestKeptIndex..].Where(static fullBackup => fullBackup.FullBackupGeneration == 0).SkipLast(UnscheduledFullBackupsMax),
        ];
        IEnumerable<BackupFileName> unreachableFiles = history.RestorableFiles().Select(static entry => entry.Changes)
            .Except(history.Without(outdatedFullBackups).RestorableFiles().Select(static entry => entry.Changes));
        HashSet<BackupFileName> outdatedChangeFiles =
            [.. history.ChangeFiles.TakeWhile(file => file.Id != fullBackups[oldestKeptIndex].Id), .. unreachableFiles];
        return history.ChangeFiles.Where(outdatedChangeFiles.Contains).Reverse().Concat(outdatedFullBackups.Reverse());
    }

    // Returns the index of the oldest full backup to keep. Counts generations rather than files, because two leaders may back up the same generation.
    // Skips the pending generation, which has no verified backup.
    private static int IndexOfOldestKept(BackupFileName[] fullBackups, long pendingGeneration, int keepCount)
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
        return scheduledCount == keepCount ? oldestKeptIndex : 0;
    }
}
