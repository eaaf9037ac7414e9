namespace RaftKv.Backups;

/// <summary>
/// Decides which backup files to delete. Only scheduled full backups count toward <see cref="BackupOptions.Keep"/>, so an unscheduled one after a gap
/// does not shorten the restore window.
/// </summary>
internal static class BackupRetention
{
    /// <summary>
    /// The maximum number of unscheduled full backups. Older ones are deleted to bound the target's size, which leaves gaps in the restore window.
    /// </summary>
    public const int UnscheduledFullBackupsMax = 20;

    /// <summary>The files that are no longer needed, newest first so that an interrupted deletion leaves no orphans.</summary>
    /// <param name="history">The cluster's files.</param>
    /// <param name="state">Identifies the newest verified full backup.</param>
    /// <param name="keep">The number of scheduled full backups to keep.</param>
    public static IEnumerable<BackupFileName> FindOutdatedFiles(BackupHistory history, BackupState state, int keep)
    {
        BackupFileName[] fullBackups = [.. history.FullBackups.Where(history.Contains)];
        fullBackups = fullBackups[..(Array.IndexOf(fullBackups, state.LastFullBackup) + 1)];
        if (fullBackups.Length == 0)
            return [];
        int start = IndexOfOldestKept(fullBackups, BackupFileName.NextGeneration(state.Generation), keep);
        BackupFileName[] outdatedFullBackups =
        [
            .. history.FullBackups.TakeWhile(full => full != fullBackups[start]),
            .. fullBackups[start..].Where(static full => full.Generation == 0).SkipLast(UnscheduledFullBackupsMax),
        ];
        IEnumerable<BackupFileName> unreachable = history.RestorableFiles().Select(static entry => entry.Changes)
            .Except(history.Without(outdatedFullBackups).RestorableFiles().Select(static entry => entry.Changes));
        HashSet<BackupFileName> outdated = [.. history.ChangeFiles.TakeWhile(file => file.Id != fullBackups[start].Id), .. unreachable];
        return history.ChangeFiles.Where(outdated.Contains).Reverse().Concat(outdatedFullBackups.Reverse());
    }

    // Returns the index of the oldest full backup to keep. Counts generations rather than files, because two leaders may back up the same generation.
    // Skips the pending generation, which has no verified backup.
    private static int IndexOfOldestKept(BackupFileName[] fullBackups, long pendingGeneration, int keep)
    {
        (int start, int scheduledCount) = (0, 0);
        for (int index = fullBackups.Length - 1; index >= 0; index--)
        {
            long generation = fullBackups[index].Generation;
            if (generation == 0 || generation == pendingGeneration)
                continue;
            if ((scheduledCount == 0 || generation != fullBackups[start].Generation) && scheduledCount++ == keep)
                return start;
            start = index;
        }
        return scheduledCount == keep ? start : 0;
    }
}
