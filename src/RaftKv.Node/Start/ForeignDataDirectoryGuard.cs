using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;

namespace RaftKv.Node.Start;

/// <summary>Keeps a node from starting empty next to the data of a server, etcd or a local store, which the user presumably meant to use.</summary>
internal static class ForeignDataDirectoryGuard
{
    private const int FoldersScannedMax = 64;
    private const string ServerIdentityFileName = "raftkv-member.json";

    /// <exception cref="RaftKvException">The directory has such data and no node identity. Nothing in it was changed.</exception>
    public static void ThrowIfServerOrEtcdData(string path)
    {
        if (HasFile(path, IdentityFile.FileName) || !Directory.Exists(path))
            return;
        ThrowIfServerData(path, allowsEtcdData: false);
        // A restore for several members writes a subdirectory for each. Other subdirectories, such as lost+found, need not be readable.
        if (Directory.EnumerateDirectories(path, "*", new EnumerationOptions()).Take(FoldersScannedMax)
            .Any(static folder => File.Exists(Path.Combine(folder, "member", "snap", "db"))))
            throw ServerDataError(path);
    }

    /// <exception cref="RaftKvException">The directory itself is that of a server. Nothing in it was changed.</exception>
    public static void ThrowIfServerData(string path, bool allowsEtcdData)
    {
        if ((!allowsEtcdData && HasFile(path, "member", "snap", "db"))
            || HasFile(path, "member", "raftkv", ServerIdentityFileName) || HasFile(path, "member", "raftkv", IdentityFile.FileName)
            || (HasFile(path, ServerIdentityFileName) && HasFile(path, "raftkv", IdentityFile.FileName)))
            throw ServerDataError(path);
    }

    /// <exception cref="RaftKvException">The directory belongs to a <see cref="LocalStore"/>. Nothing in it was changed.</exception>
    public static void ThrowIfLocalStore(IStorageDirectory directory)
    {
        if (!directory.Exists(LocalDirectory.MarkerFileName))
            return;
        throw DirectoryErrors.WrongDirectory(
            $"The directory {directory.Path} holds a LocalStore, which a member cannot open. Use another directory. To move the data, read it with "
            + "LocalStore and write it to the new store.");
    }

    private static RaftKvException ServerDataError(string path) => DirectoryErrors.WrongDirectory(
        $"The directory {path} holds the data of raftkv serve or of etcd, which an application cannot open. Use an empty directory, or create "
        + "the application's directory from a snapshot: raftkv snapshot restore FILE --embedded --data-dir=NEW.");

    /// <exception cref="Storage.StorageIoException">It cannot be determined whether the file exists.</exception>
    public static bool HasFile(string folder, params string[] pathSegments)
    {
        using IStorageDirectory directory = OsDirectory.OpenReadOnly(Path.Combine([folder, .. pathSegments[..^1]]));
        return directory.Exists(pathSegments[^1]);
    }
}
