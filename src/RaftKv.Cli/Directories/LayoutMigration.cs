using RaftKv.Storage.Disk;

namespace RaftKv.Cli.Directories;

/// <summary>
/// Moves the store and the identity file into <c>member</c>. The old identity file is replaced last, so the next start resumes the migration after a
/// crash at any step.
/// </summary>
internal static class LayoutMigration
{
    /// <summary>Completes or discards an interrupted takeover in the old layout. Fails if both layouts hold a store.</summary>
    public static void Prepare(string dataDirectory)
    {
        string outer = Path.Combine(dataDirectory, DataLayout.StoreName);
        string inner = DataLayout.InnerStore(dataDirectory);
        if (DataLayout.OuterStore(dataDirectory) is not null && Directory.Exists(inner))
        {
            throw new IOException(
                $"{outer} and {inner} both hold a member's data, probably because a copy turned a symbolic link into a folder. Move the unwanted one "
                + $"out of {dataDirectory}. If you move {outer}, move {DataLayout.IdentityName} with it.");
        }
        if (!Directory.Exists(outer + ".new"))
            return;
        if (DataLayout.OuterIdentity(dataDirectory) is not null && !Directory.Exists(DataLayout.Store(dataDirectory)))
            PrivateFiles.Move(outer + ".new", outer);
        else
            BusyFiles.DeleteDirectory(outer + ".new");
    }

    /// <summary>Migrates the directory if it has the old layout.</summary>
    /// <returns>Why the store could not be moved, or null if it is inside <c>member</c>.</returns>
    public static string? Run(string dataDirectory)
    {
        (string? store, string? identity) = (DataLayout.OuterStore(dataDirectory), DataLayout.OuterIdentity(dataDirectory));
        if (store is null && identity is null)
            return null;
        RequireStopped(DataLayout.Store(dataDirectory));
        if (identity is not null)
        {
            PrivateFiles.CreateDirectory(DataLayout.Store(dataDirectory));
            PrivateFiles.Write(Path.Combine(DataLayout.Store(dataDirectory), DataLayout.IdentityName), File.ReadAllBytes(identity));
        }
        string? moveError = store is null ? null : Move(store, dataDirectory);
        if (moveError is null)
            Link(Path.Combine(dataDirectory, DataLayout.StoreName), DataLayout.StoreLink);
        Link(Path.Combine(dataDirectory, DataLayout.IdentityName), Path.Combine(DataLayout.StoreName, DataLayout.IdentityName));
        PrivateFiles.FlushDirectory(dataDirectory);
        return moveError;
    }

    /// <summary>Checks that no member is running on a store.</summary>
    /// <exception cref="IOException">A member is running on it.</exception>
    public static void RequireStopped(string store)
    {
        try
        {
            using IStorageDirectory? directory = OsDirectory.OpenExisting(store);
            directory?.Lock().Dispose();
        }
        catch (Storage.StorageLockedException e)
        {
            throw new IOException($"{store} is in use by a running member; stop it first.", e);
        }
    }

    private static string? Move(string store, string dataDirectory)
    {
        if (new DirectoryInfo(store).LinkTarget is { } target && !Path.IsPathRooted(target))
            return $"{store} is a relative link";
        PrivateFiles.CreateDirectory(DataLayout.Member(dataDirectory));
        try
        {
            PrivateFiles.Move(store, DataLayout.InnerStore(dataDirectory));
            return null;
        }
        catch (IOException e) when (Directory.Exists(store))
        {
            return e.Message;       // The two locations are on different volumes.
        }
    }

    // Replaces the path with a link. If the system has no links, a rollback to an older server needs manual steps.
    private static void Link(string path, string target)
    {
        if (new FileInfo(path).LinkTarget == target)
            return;
        BusyFiles.Delete(path + ".link");
        try
        {
            // Replace a file atomically, so that an older server never finds a store without its identity.
            if (File.Exists(path))
                BusyFiles.Move(File.CreateSymbolicLink(path + ".link", target).FullName, path, overwrite: true);
            else
                Directory.CreateSymbolicLink(path, target);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            BusyFiles.Delete(path);
        }
    }
}
