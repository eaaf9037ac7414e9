using RaftKv.Cli.Directories;
using RaftKv.EtcdFiles;
using RaftKv.Node.Start;
using RaftKv.Storage.Disk;

namespace RaftKv.Cli.Snapshots;

/// <summary>Checks all directories of a restore before it writes the first store, and lets an interrupted restore start over.</summary>
internal static class RestoredStoreDirectories
{
    public static void WriteServers(string folder, string[] directories, Action write) => UnfinishedDirectories.Write(
        folder, directories, static directory => RevertIfUnused(DataDirectoryLayout.StandardStorePath(directory)), RequireNoServer, write);

    /// <param name="folder">The parent of the directories, or the only one.</param>
    /// <param name="directories">The directories.</param>
    /// <param name="write">Writes the directory with an index.</param>
    public static void WriteApplications(string folder, string[] directories, Action<int> write)
    {
        // One application's directory is created atomically.
        if (directories.Length == 1)
        {
            write(0);
            return;
        }
        UnfinishedDirectories.Write(folder, directories, RevertIfUnused, RequireNoStore, () =>
        {
            for (int index = 0; index < directories.Length; index++)
                write(index);
        });
    }

    private static void RevertIfUnused(string storePath)
    {
        using IStorageDirectory? store = OsDirectory.OpenExisting(storePath);
        if (store is null)
            return;
        using IDisposable storeLock = DirectoryErrors.LockOrThrow(store);
        DataDirectorySeeder.RevertIfUnused(store);
        if (store.Exists(DataDirectoryNames.IncompleteRestoreMarker) && !store.Exists(IdentityFile.FileName))
            store.DeleteMatchingDurably(static name => name.StartsWith(DataDirectoryLayout.IdentityFileName, StringComparison.Ordinal));
    }

    private static void RequireNoServer(string directory)
    {
        if (DataDirectoryLayout.ContainsMemberData(directory) || DataDirectoryLayout.HasStoreFiles(directory))
            throw new IOException($"{directory} holds the data of a member; specify a directory that does not exist yet.");
        using (IStorageDirectory root = OsDirectory.OpenReadOnly(directory))
            ForeignDataDirectoryGuard.ThrowIfLocalStore(root);
        RequireNoStore(DataDirectoryLayout.StandardStorePath(directory));
    }

    private static void RequireNoStore(string storePath)
    {
        using IStorageDirectory store = OsDirectory.OpenReadOnly(storePath);
        DataDirectorySeeder.RequireNoMember(store);
    }
}
