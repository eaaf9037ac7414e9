namespace RaftKv.Backups;

/// <summary>
/// Finds the last file that was saved at or before a given time. The order of the files is reliable, but their timestamps may be wrong.
/// </summary>
internal static class PointInTimeFileFinder
{
    // How far the restoring machine's clock may lag behind the members' clocks.
    private static readonly TimeSpan ClockSkewTolerance = TimeSpan.FromMinutes(1);

    /// <param name="files">The change files, oldest first.</param>
    /// <param name="requestedTime">The requested time.</param>
    /// <param name="now">The current time. A file dated after it is blamed on a fast clock, unless the requested time is in the future too.</param>
    /// <returns>The file, or null if all files were saved later.</returns>
    /// <exception cref="RaftKvException">The timestamps near the requested time contradict the order of the files.</exception>
    public static BackupFileName? FindFileAtTime(BackupFileName[] files, DateTimeOffset requestedTime, DateTimeOffset now)
    {
        bool IsInFuture(BackupFileName file) => file.CapturedAt > now + ClockSkewTolerance && requestedTime <= now + ClockSkewTolerance;

        int index = Array.FindLastIndex(files, file => file.CapturedAt <= requestedTime);
        if (index >= 0
            && Array.Find(files[..index], file =>
                file.CapturedAt - files[index].CapturedAt > BackupFileName.ClockSkewMax && !IsInFuture(file)) is { } earlierFile)
            throw AmbiguousTimeError(requestedTime, earlierFile, files[index]);
        if (index + 1 < files.Length && files[index + 1] is var nextFile
            && (IsInFuture(nextFile)
                || Array.Exists(files[(index + 1)..], file => nextFile.CapturedAt - file.CapturedAt > BackupFileName.ClockSkewMax)))
        {
            throw AmbiguousTimeError(requestedTime, files[Math.Max(0, index)], nextFile);
        }
        return index < 0 ? null : files[index];
    }

    private static RaftKvException AmbiguousTimeError(DateTimeOffset requestedTime, BackupFileName first, BackupFileName second) =>
        BackupCatalog.CreateRestoreError(
        $"The restore time {BackupFileName.ToDisplayString(requestedTime)} is ambiguous, because a member's clock was wrong: "
        + $"revision {first.Revision} is dated {BackupFileName.ToDisplayString(first.CapturedAt)} and revision {second.Revision} is "
        + $"dated {BackupFileName.ToDisplayString(second.CapturedAt)}. Restore a revision instead of a time.");
}
