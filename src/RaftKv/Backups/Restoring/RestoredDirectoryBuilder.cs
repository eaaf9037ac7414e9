using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Creates the data directory for a member of a new cluster from a restored store.</summary>
internal static class RestoredDirectoryBuilder
{
    /// <summary>Creates the directory. If the restore fails, a directory that was absent or empty is returned to that state.</summary>
    /// <param name="options">The options that the member will be opened with.</param>
    /// <param name="restoreStore">Writes the store into the given directory, and returns the open store.</param>
    /// <param name="keepsMarker">Whether a failure leaves the directory marked as unfinished instead.</param>
    /// <returns>The member's initial revision.</returns>
    public static long Create(
        KeyValueStoreOptions options, Func<IStorageDirectory, MvccStore> restoreStore, Func<Exception, bool>? keepsMarker = null)
    {
        DirectoryInfo? root = options.Storage is null && !string.IsNullOrWhiteSpace(options.DataDirectory) ? new(options.DataDirectory) : null;
        List<DirectoryInfo> newFolders = [];
        for (DirectoryInfo? folder = root; folder is { Exists: false }; folder = folder.Parent)
            newFolders.Add(folder);
        (long revision, bool needsCleanupOnFailure) = (0, false);
        try
        {
            FoundedGroup group = new(default, [], directory =>
            {
                // ClusterRecovery.Found has checked that the directory holds no data, so it is safe to clean it up after a failure from here on.
                needsCleanupOnFailure = true;
                using MvccStore store = restoreStore(directory);
                (revision, needsCleanupOnFailure) = (store.Revision, false);
                return new LogPosition(new Term(store.Applied.Term), new LogIndex(store.Applied.Index));
            });
            ClusterRecovery.Found(options.ToNodeOptions(), [group with { GetRestoredRevision = () => revision }]);
            return revision;
        }
        catch (Exception failure) when (needsCleanupOnFailure && root is not null && keepsMarker?.Invoke(failure) != true)
        {
            RemovePartialRestore(root, newFolders, failure);
            throw;
        }
    }

    /// <summary>Finishes the state, bumps the revision, marks the store as restored, and makes the store durable.</summary>
    /// <param name="store">The restored store.</param>
    /// <param name="options">The options that the member will be opened with.</param>
    /// <param name="revisionBump">The amount to add to the revision. 0 keeps the revision and the history.</param>
    public static MvccStore FinalizeRestoredStore(MvccStore store, KeyValueStoreOptions options, long revisionBump)
    {
        try
        {
            using (MvccWriteTransaction batch = store.BeginWrite())
            {
                RestoredStateCleaner.RemoveOldClusterState(batch);
                RestoredStateCleaner.BeginNewHistory(batch, revisionBump);
                if (options.Members.Count <= 1 && (revisionBump > 0 || options.Peers is not null || options.PeerSource is not null))
                    LeaseAndRecordBackupCodec.PutRecord(batch, KeyRange.ToUtf8(HistoryLimitPolicy.RestoredRecordName), []);
                // No entry contains these changes. A position above zero makes new members fetch them, even if the backup had no command.
                batch.Commit(store.Applied.Index == 0 ? new StorePosition(1, 1) : store.Applied);
            }
            store.Checkpoint();
            return store;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    // Deletes only what a restore creates. The bootstrap marker is deleted after the data, because it stops a member from starting in a partial
    // directory.
    private static void RemovePartialRestore(DirectoryInfo root, List<DirectoryInfo> newFolders, Exception failure)
    {
        try
        {
            string[] folders = [DataDirectoryNames.StoreFolder, DataDirectoryNames.LogFolder];
            foreach (string folder in folders.Select(name => Path.Combine(root.FullName, name)).Where(Directory.Exists))
                RetryingFileOperations.DeleteDirectory(folder);
            RetryingFileOperations.Delete(Path.Combine(root.FullName, DataDirectoryNames.IncompleteRestoreMarker));
            RetryingFileOperations.Delete(Path.Combine(root.FullName, DataDirectoryNames.LockFile));
            foreach (DirectoryInfo folder in newFolders.TakeWhile(static folder => !Directory.EnumerateFileSystemEntries(folder.FullName).Any()))
                folder.Delete();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw BackupCatalog.CreateRestoreError(
                $"{failure.Message} The incomplete restore in {root.FullName} could not be removed: {e.Message}", failure);
        }
    }
}
