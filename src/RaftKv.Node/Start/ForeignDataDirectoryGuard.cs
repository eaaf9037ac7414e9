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
        if (!Directory.Exists(path) || HasFile(path, IdentityFile.FileName))
            return;
        bool hasServerData = HasEtcdData(path) || HasFile(path, "member", "raftkv", ServerIdentityFileName)
            || (HasFile(path, ServerIdentityFileName) && HasFile(path, "raftkv", IdentityFile.FileName));
        // Check the subdirectories too, because a restore for several members writes one for each member.
        if (!hasServerData && !Directory.EnumerateDirectories(path, "*", new EnumerationOptions()).Take(FoldersScannedMax).Any(HasEtcdData))
            return;
        throw new RaftKvException(
            $"The directory {path} holds the data of raftkv serve or of etcd, which an application cannot open. Use an empty directory, or create "
                + "the application's directory from a snapshot: raftkv snapshot restore FILE --embedded --data-dir=NEW.", WriteOutcome.NotApplied)
        { Error = RaftKvError.WrongDirectory };
    }

    /// <exception cref="RaftKvException">The directory belongs to a <see cref="LocalStore"/>. Nothing in it was changed.</exception>
    public static void ThrowIfLocalStore(IStorageDirectory directory)
    {
        if (!directory.Exists(LocalDirectory.MarkerFileName))
            return;
        throw new RaftKvException(
            $"The directory {directory.Path} holds a LocalStore, which a member cannot open. Use another directory. To move the data, read it with "
                + "LocalStore and write it to the new store.", WriteOutcome.NotApplied)
        { Error = RaftKvError.WrongDirectory };
    }

    private static bool HasEtcdData(string folder) => HasFile(folder, "member", "snap", "db");

    private static bool HasFile(string folder, params string[] pathSegments) => File.Exists(Path.Combine([folder, .. pathSegments]));
}
