namespace RaftKv.Backups;

/// <summary>Which files make the state that was asked for.</summary>
/// <param name="History">The files of its cluster.</param>
/// <param name="Last">The file of changes that holds the state.</param>
/// <param name="Revision">The last revision that is restored: that of the file, or one within it.</param>
/// <param name="Newest">The highest revision that the cluster, or one restored from it, is known to have had.</param>
internal sealed record RestorePlan(BackupHistory History, BackupName Last, long Revision, long Newest)
{
    /// <summary>The full backups that lead to it, nearest first. Any of them makes the same state.</summary>
    public IEnumerable<BackupName> Fulls => History.FullsBefore(Last).Where(full => full.Revision <= Revision);
}
