using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;

namespace RaftKv.Node.Start;

/// <summary>Keeps a node from starting empty next to the data of a server, etcd or a local store, which the user presumably meant to use.</summary>
internal static class ForeignDataDirectoryGuard
{
    private const int FoldersScannedMax = 64;
    private const string ServerIdentityFileName = "raftkv-member.json";

    /// <summary>Whether a directory has no node identity, and holds the data of one or more servers.</summary>
    public static bool HasOnlyServerData(string path)
    {
        if (HasFile(path, IdentityFile.FileName) || !Directory.Exists(path))
            return false;
        // A restore for several members writes a subdirectory for each. Other subdirectories, such as lost+found, need not be readable.
        return IsServerDirectory(path, allowsEtcdData: false) || Directory.EnumerateDirectories(path, "*", new EnumerationOptions())
            .Take(FoldersScannedMax).Any(static folder => File.Exists(Path.Combine(folder, "member", "snap", "db")));
    }

    /// <exception cref="RaftKvException">The directory itself is that of a server. Nothing in it was changed.</exception>
    public static void ThrowIfServerData(string path, bool allowsEtcdData)
    {
        if (IsServerDirectory(path, allowsEtcdData))
            throw StartRefusals.ServerData(path);
    }

    /// <exception cref="RaftKvException">The directory belongs to a <see cref="LocalStore"/>. Nothing in it was changed.</exception>
    public static void ThrowIfLocalStore(IStorageDirectory directory)
    {
        if (directory.Exists(LocalDirectory.MarkerFileName))
            throw StartRefusals.LocalStore(directory.Path);
    }

    private static bool IsServerDirectory(string path, bool allowsEtcdData) => (!allowsEtcdData && HasFile(path, "member", "snap", "db"))
        || HasFile(path, "member", "raftkv", ServerIdentityFileName) || HasFile(path, "member", "raftkv", IdentityFile.FileName)
        || (HasFile(path, ServerIdentityFileName) && HasFile(path, "raftkv", IdentityFile.FileName));

    /// <exception cref="Storage.StorageIoException">It cannot be determined whether the file exists.</exception>
    public static bool HasFile(string folder, params string[] pathSegments)
    {
        using IStorageDirectory directory = OsDirectory.OpenReadOnly(Path.Combine([folder, .. pathSegments[..^1]]));
        return directory.Exists(pathSegments[^1]);
    }
}
