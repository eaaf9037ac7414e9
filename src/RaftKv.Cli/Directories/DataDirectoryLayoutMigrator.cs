using RaftKv.Storage.Disk;

namespace RaftKv.Cli.Directories;

/// <summary>
/// Moves the store and the identity file into <c>member</c>. The old identity file is replaced last, so the next start resumes the migration after a
/// crash at any step.
/// </summary>
internal static class DataDirectoryLayoutMigrator
{
    /// <summary>Completes or discards an interrupted takeover in the old layout. Fails if both layouts hold a store.</summary>
    public static void RecoverInterruptedTakeover(string dataDirectory)
    {
        string legacyPath = Path.Combine(dataDirectory, DataDirectoryLayout.StoreFolderName);
        string standardPath = DataDirectoryLayout.StandardStorePath(dataDirectory);
        if (DataDirectoryLayout.FindLegacyStorePath(dataDirectory) is not null && PathProbe.DirectoryExists(standardPath))
        {
            throw new IOException(
                $"{legacyPath} and {standardPath} both hold a member's data, probably because a copy turned a symbolic link into a folder. Move the "
                + $"unwanted one out of {dataDirectory}. If you move {legacyPath}, move {DataDirectoryLayout.IdentityFileName} with it.");
        }
        if (!PathProbe.DirectoryExists(legacyPath + ".new"))
            return;
        if (DataDirectoryLayout.FindLegacyIdentityPath(dataDirectory) is not null
            && !PathProbe.DirectoryExists(DataDirectoryLayout.StorePath(dataDirectory)))
            OwnerOnlyFiles.MoveDurably(legacyPath + ".new", legacyPath);
        else
            RetryingFileOperations.DeleteDirectory(legacyPath + ".new");
    }

    /// <summary>Migrates the directory if it has the old layout.</summary>
    /// <returns>Why the store could not be moved, or null if it is inside <c>member</c>.</returns>
    public static string? MigrateIfLegacyLayout(string dataDirectory)
    {
        (string? legacyStorePath, string? legacyIdentityPath) =
            (DataDirectoryLayout.FindLegacyStorePath(dataDirectory), DataDirectoryLayout.FindLegacyIdentityPath(dataDirectory));
        if (legacyStorePath is null && legacyIdentityPath is null)
            return null;
        RequireMemberStopped(DataDirectoryLayout.StorePath(dataDirectory));
        if (legacyIdentityPath is not null)
        {
            OwnerOnlyFiles.CreateDirectory(DataDirectoryLayout.StorePath(dataDirectory));
            OwnerOnlyFiles.WriteAtomically(
                Path.Combine(DataDirectoryLayout.StorePath(dataDirectory), DataDirectoryLayout.IdentityFileName),
                File.ReadAllBytes(legacyIdentityPath));
        }
        string? moveError = legacyStorePath is null ? null : MoveStoreOrGetError(legacyStorePath, dataDirectory);
        if (moveError is null)
            ReplaceWithLink(Path.Combine(dataDirectory, DataDirectoryLayout.StoreFolderName), DataDirectoryLayout.RelativeStorePath);
        ReplaceWithLink(
            Path.Combine(dataDirectory, DataDirectoryLayout.IdentityFileName),
            Path.Combine(DataDirectoryLayout.StoreFolderName, DataDirectoryLayout.IdentityFileName));
        OwnerOnlyFiles.FlushDirectory(dataDirectory);
        return moveError;
    }

    /// <summary>Checks that no member is running on a store.</summary>
    /// <exception cref="IOException">A member is running on it.</exception>
    public static void RequireMemberStopped(string storePath)
    {
        try
        {
            using IStorageDirectory? directory = OsDirectory.OpenExisting(storePath);
            directory?.Lock().Dispose();
        }
        catch (Storage.StorageLockedException e)
        {
            throw new IOException($"{storePath} is in use by a running member; stop it first.", e);
        }
    }

    private static string? MoveStoreOrGetError(string storePath, string dataDirectory)
    {
        if (new DirectoryInfo(storePath).LinkTarget is { } target && !Path.IsPathRooted(target))
            return $"{storePath} is a relative link";
        OwnerOnlyFiles.CreateDirectory(DataDirectoryLayout.MemberFolderPath(dataDirectory));
        try
        {
            OwnerOnlyFiles.MoveDurably(storePath, DataDirectoryLayout.StandardStorePath(dataDirectory));
            return null;
        }
        catch (IOException e) when (PathProbe.DirectoryExists(storePath))
        {
            return e.Message;       // The two locations are on different volumes.
        }
    }

    // Replaces the path with a link. If the system has no links, a rollback to an older server needs manual steps.
    private static void ReplaceWithLink(string path, string target)
    {
        if (new FileInfo(path).LinkTarget == target)
            return;
        RetryingFileOperations.Delete(path + ".link");
        try
        {
            // Replace a file atomically, so that an older server never finds a store without its identity.
            if (PathProbe.FileExists(path))
                RetryingFileOperations.Move(File.CreateSymbolicLink(path + ".link", target).FullName, path, overwrite: true);
            else
                Directory.CreateSymbolicLink(path, target);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            RetryingFileOperations.Delete(path);
        }
    }
}
