namespace RaftKv.Backups;

/// <summary>The backup files that produce the requested state.</summary>
/// <param name="History">The backup history that contains the files.</param>
/// <param name="Last">The change file that contains the requested state.</param>
/// <param name="Revision">The revision to restore: the file's last revision, or one within the file.</param>
/// <param name="Newest">The highest known revision of the cluster, or of any cluster restored from it.</param>
internal sealed record RestorePlan(BackupHistory History, BackupName Last, long Revision, long Newest)
{
    /// <summary>The full backups that the restore can start from, newest first. Each produces the same state.</summary>
    public IEnumerable<BackupName> Fulls => History.FullsBefore(Last).Where(full => full.Revision <= Revision);
}
