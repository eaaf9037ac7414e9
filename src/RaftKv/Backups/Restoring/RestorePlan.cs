namespace RaftKv.Backups;

/// <summary>The backup files that produce the requested state.</summary>
/// <param name="History">The backup history that contains the files.</param>
/// <param name="LastChangeFile">The change file that contains the requested state.</param>
/// <param name="Revision">The revision to restore: the file's last revision, or one within the file.</param>
/// <param name="HighestKnownRevision">The highest known revision of the cluster, or of any cluster restored from it.</param>
internal sealed record RestorePlan(BackupHistory History, BackupFileName LastChangeFile, long Revision, long HighestKnownRevision)
{
    /// <summary>The histories that <see cref="History"/> replaces, newest first.</summary>
    public IReadOnlyList<BackupHistory> ReplacedHistories { get; init; } = [];

    /// <summary>The histories that replace <see cref="History"/>, newest first.</summary>
    public IReadOnlyList<BackupHistory> ReplacingHistories { get; init; } = [];

    /// <summary>Explains why a newer history was skipped, or is null.</summary>
    public string? SkippedHistoryWarning { get; init; }

    /// <summary>Explains that a later file of the requested revision is missing, or is null.</summary>
    public string? MissingFileWarning { get; init; }

    /// <summary>The plan's warning, or null. There is at most one, because a request for a revision skips no history.</summary>
    public string? Warning => SkippedHistoryWarning ?? MissingFileWarning;

    /// <summary>The full backups that the restore can start from, newest first. Each produces the same state.</summary>
    public IEnumerable<BackupFileName> CandidateFullBackups =>
        History.BaseFullBackupsFor(LastChangeFile).Where(fullBackup => fullBackup.Revision <= Revision);

    /// <summary>Describes the newest state that can be restored without the given files, for an error message.</summary>
    public string DescribeNewestStateWithout(IReadOnlyCollection<BackupFileName> unusableFiles)
    {
        if (ReplacedHistories.Prepend(History.Without(unusableFiles)).Select(LastRestorableFile)
            .FirstOrDefault(static file => file is not null) is not { } fallbackFile)
            return "No earlier state can be restored.";
        string hint = fallbackFile.HistoryId == History.Id
            ? ""
            : $" To restore it, name the earlier history {BackupFileName.ToDisplayString(fallbackFile.HistoryId)} (--history, or Restore:History).";
        return $"The last state that can be restored is revision {fallbackFile.Revision} of "
            + $"{BackupFileName.ToDisplayString(fallbackFile.CapturedAt)}.{hint}";

        BackupFileName? LastRestorableFile(BackupHistory history) =>
            history.RestorableFiles().LastOrDefault(entry => history.Id != History.Id || entry.Changes.Revision <= Revision).Changes;
    }
}
