using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Finds an erasure that a restore undoes. A full backup follows each erasure, and its header has the erasure's revision.</summary>
internal static class UndoneErasureDetector
{
    /// <summary>Returns a warning, or null if the backups show no erasure after the restored revision.</summary>
    public static string? Describe(BackupReader reader, RestorePlan plan)
    {
        string? unreadableWarning = null;
        foreach (BackupHistory history in plan.Successors.Append(plan.History))
        {
            foreach (BackupFileName full in history.FullBackups.Where(full => full.Revision > plan.Revision).Reverse())
            {
                try
                {
                    if (DumpHeader.Find(reader.Read(full))?.MetaFields[MvccMetaField.ErasedRevision] is not { } erased || erased <= plan.Revision)
                        break;
                    return $"Revision {plan.Revision} is from before the erasure at revision {erased}, so the restored store may contain "
                        + "erased data. Delete that data again, and run 'raftkv erase'.";
                }
                catch (Exception failure) when (failure is not OperationCanceledException)
                {
                    // The restore does not need this file, and its damage may be the reason for choosing an earlier revision.
                    unreadableWarning ??= $"The later backup {full} cannot be read, so it is unknown whether this restore brings erased data back: "
                        + $"{failure.Message.TrimEnd('.')}.";
                }
            }
        }
        return unreadableWarning;
    }
}
