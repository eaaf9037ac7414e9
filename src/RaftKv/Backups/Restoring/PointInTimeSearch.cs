namespace RaftKv.Backups;

/// <summary>
/// Finds the last file that was saved at or before a given time. The order of the files is reliable, but their timestamps may be wrong.
/// </summary>
internal static class PointInTimeSearch
{
    // How far the restoring machine's clock may lag behind the members' clocks.
    private static readonly TimeSpan Slack = TimeSpan.FromMinutes(1);

    /// <param name="files">The change files, oldest first.</param>
    /// <param name="time">The requested time.</param>
    /// <param name="now">The current time. A file dated after it is blamed on a fast clock, unless the requested time is in the future too.</param>
    /// <returns>The file, or null if all files were saved later.</returns>
    /// <exception cref="RaftKvException">The timestamps near the requested time contradict the order of the files.</exception>
    public static BackupName? Choose(BackupName[] files, DateTimeOffset time, DateTimeOffset now)
    {
        bool IsAhead(BackupName file) => file.Time > now + Slack && time <= now + Slack;

        int at = Array.FindLastIndex(files, file => file.Time <= time);
        if (at >= 0 && Array.Find(files[..at], file => file.Time - files[at].Time > BackupName.SkewMax && !IsAhead(file)) is { } earlier)
            throw Doubt(time, earlier, files[at]);
        if (at + 1 < files.Length && files[at + 1] is var next
            && (IsAhead(next) || Array.Exists(files[(at + 1)..], file => next.Time - file.Time > BackupName.SkewMax)))
        {
            throw Doubt(time, files[Math.Max(0, at)], next);
        }
        return at < 0 ? null : files[at];
    }

    private static RaftKvException Doubt(DateTimeOffset time, BackupName first, BackupName second) => BackupCatalog.Refusal(
        $"The state of {BackupName.Describe(time)} is ambiguous, because a member's clock was wrong: revision {first.Revision} is dated "
        + $"{BackupName.Describe(first.Time)} and revision {second.Revision} is dated {BackupName.Describe(second.Time)}. "
        + "Restore a revision instead of a time.");
}
