using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Finds an erasure that a restore undoes. A full backup follows each erasure, and its header has the erasure's revision.</summary>
internal static class UndoneErasureDetector
{
    /// <summary>Returns a warning, or null if the backups show no erasure after the restored revision.</summary>
    public static string? BuildWarning(BackupReader reader, RestorePlan plan)
    {
        string? unreadableBackupWarning = null;
        foreach (BackupHistory history in plan.ReplacingHistories.Append(plan.History))
        {
            foreach (BackupFileName fullBackup in history.FullBackups.Where(fullBackup => fullBackup.Revision > plan.Revision).Reverse())
            {
                try
                {
                    if (DumpHeader.TryReadFromExport(
                        reader.ReadFile(fullBackup))?.MetaFields[MvccMetaFieldIndex.ErasedRevision] is not { } erasedRevision
                        || erasedRevision <= plan.Revision)
                        break;
                    return $"Revision {plan.Revision} is from before the erasure at revision {erasedRevision}, so the restored store may contain "
                        + "erased data. Delete that data again, and run 'raftkv erase'.";
                }
                catch (Exception failure) when (failure is not OperationCanceledException)
                {
                    // The restore does not need this file, and its damage may be the reason for choosing an earlier revision.
                    unreadableBackupWarning ??=
                        $"The later backup {fullBackup} cannot be read, so it is unknown whether this restore brings erased data back: "
                        + $"{failure.Message.TrimEnd('.')}.";
                }
            }
        }
        return unreadableBackupWarning;
    }
}
