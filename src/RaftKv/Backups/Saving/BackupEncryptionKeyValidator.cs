using RaftKv.Encryption;

namespace RaftKv.Backups;

/// <summary>Compares this member's backup encryption keys with the key that the cluster's backups were last saved with.</summary>
internal static class BackupEncryptionKeyValidator
{
    /// <summary>
    /// Returns the backup state with the ID of this leader's key. A leader that lacks the cluster's key must not save: it would write plain files or
    /// use a mistyped key, and then prune the files that the operator can still read.
    /// </summary>
    /// <exception cref="IOException">This member lacks the key.</exception>
    public static async Task<BackupState> SwitchToCurrentKeyAsync(BackupState state, BackupKeyRing keys, BackupJob job)
    {
        // Allow a new key if the target has no backups, so that backups can resume after a key was lost.
        if (!keys.CanRead(state.EncryptionKeyId) && (keys.IsEmpty || await HasBackupsAsync(state, job).InPlace()))
        {
            throw new IOException(
                $"{DescribeMissingKey(state, keys)} No backup is saved or deleted until you configure that key on the leader, as the "
                + "current or previous key.");
        }
        return state.EncryptionKeyId == keys.CurrentId
            ? state
            : state with { EncryptionKeyId = keys.CurrentId, HasKeyChangedSinceFullBackup = state.LastChangeFile is not null };
    }

    /// <summary>Describes how the leader's backup encryption key conflicts with a follower's keys, or returns null.</summary>
    public static string? FindMismatch(BackupState state, BackupKeyRing keys) =>
        !keys.CanRead(state.EncryptionKeyId) ? $"{DescribeMissingKey(state, keys)} This member will save no backups if it becomes the leader."
        : state is { EncryptionKeyId: 0, LastChangeFile: not null } && keys.Current is not null
            ? "The backups are not encrypted, because the leader has no backup encryption key."
            : null;

    public static string DescribeKeyChange(long oldKeyId, long newKeyId) => (oldKeyId, newKeyId) switch
    {
        (0, _) => $"the backups so far are not encrypted, and it encrypts them with key {BackupKey.FormatId(newKeyId)}",
        (_, 0) => "only PreviousBackupEncryptionKey is set, so backups are no longer encrypted",
        _ => $"the backup encryption key has changed from {BackupKey.FormatId(oldKeyId)} to {BackupKey.FormatId(newKeyId)}",
    };

    // Also opens a recorded file, because a listing can be incomplete.
    private static async Task<bool> HasBackupsAsync(BackupState state, BackupJob job)
    {
        if ((await job.ListFiles()).Any(static name => BackupFileName.Parse(name) is not null))
            return true;
        using Stream? file = state.LastChangeFile is { } lastChangeFile ? await job.TryOpenFileAsync(lastChangeFile).InPlace() : null;
        return file is not null;
    }

    private static string DescribeMissingKey(BackupState state, BackupKeyRing keys) =>
        $"The cluster's backups are encrypted with {keys.DescribeMissingKey(state.EncryptionKeyId)}.";
}
