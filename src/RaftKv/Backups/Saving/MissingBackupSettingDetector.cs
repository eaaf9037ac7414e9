using RaftKv.Calls;

namespace RaftKv.Backups;

/// <summary>Reports that a store's backups have stopped because their setting has vanished, as with an unset variable.</summary>
internal static class MissingBackupSettingDetector
{
    /// <summary>Returns null if the setting is present, or if this cluster has never saved a backup.</summary>
    public static BackupStatus? FindStatus(StoreReader reader, KeyValueStoreOptions options)
    {
        if (options.Backup is not null || ReadState(reader) is not { LastSuccessTime: { } lastGood } state)
            return null;
        return new BackupStatus
        {
            LastGood = lastGood,
            Revision = state.LastSuccessRevision,
            Age = TimeSpan.FromTicks(Math.Max(0, (options.TimeProvider.GetUtcNow() - lastGood).Ticks)),
            IsOverdue = true,
            Failure = $"This store has saved backups, but {options.NewStoreChecks.SettingPrefix}Backup:Folder (raftkv serve: --backup-folder) is "
                + "now blank or missing. Set it again. To turn backups off on purpose, set it to none.",
        };
    }

    private static BackupState? ReadState(StoreReader reader)
    {
        try
        {
            return reader.Read(BackupState.Read);
        }
        catch (RaftKvException)
        {
            // The member is not open, has stopped, or is being rebuilt, which its own status reports.
            return null;
        }
    }
}
