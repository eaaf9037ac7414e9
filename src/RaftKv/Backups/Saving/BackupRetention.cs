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
    public const int UnplannedMax = 20;

    /// <summary>The files that are no longer needed, newest first so that an interrupted deletion leaves no orphans.</summary>
    /// <param name="history">The cluster's files.</param>
    /// <param name="state">Identifies the newest verified full backup.</param>
    /// <param name="keep">The number of scheduled full backups to keep.</param>
    public static IEnumerable<BackupName> Outdated(BackupHistory history, BackupState state, int keep)
    {
        BackupName[] fulls = [.. history.Fulls.Where(history.Contains)];
        fulls = fulls[..(Array.IndexOf(fulls, state.Full) + 1)];
        if (fulls.Length == 0)
            return [];
        int start = WindowStart(fulls, BackupName.NextGeneration(state.Generation), keep);
        BackupName[] outdatedFulls =
        [
            .. history.Fulls.TakeWhile(full => full != fulls[start]),
            .. fulls[start..].Where(static full => full.Generation == 0).SkipLast(UnplannedMax),
        ];
        IEnumerable<BackupName> unreachable = history.Restorable().Select(static entry => entry.Changes)
            .Except(history.Without(outdatedFulls).Restorable().Select(static entry => entry.Changes));
        HashSet<BackupName> outdated = [.. history.Changes.TakeWhile(file => file.Id != fulls[start].Id), .. unreachable];
        return history.Changes.Where(outdated.Contains).Reverse().Concat(outdatedFulls.Reverse());
    }

    // Returns the index of the oldest full backup to keep. Counts generations rather than files, because two leaders may back up the same generation.
    // Skips the pending generation, which has no verified backup.
    private static int WindowStart(BackupName[] fulls, long pending, int keep)
    {
        (int start, int scheduledCount) = (0, 0);
        for (int index = fulls.Length - 1; index >= 0; index--)
        {
            long generation = fulls[index].Generation;
            if (generation == 0 || generation == pending)
                continue;
            if ((scheduledCount == 0 || generation != fulls[start].Generation) && scheduledCount++ == keep)
                return start;
            start = index;
        }
        return scheduledCount == keep ? start : 0;
    }
}
