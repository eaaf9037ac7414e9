using System.CommandLine;
using RaftKv.Node;

namespace RaftKv.Cli.Directories;

/// <summary>Locates a server's log when <c>--wal-dir</c> is given. The log has its own subfolder there, next to any etcd files.</summary>
/// <remarks>
/// The first build of release 0.1 accepted the flag but kept the log in the store.
/// Such a member's <c>--wal-dir</c> may be missing, or be emptied at each boot. So a
/// log moves out of the store only once the subfolder exists. A takeover or the operator creates it.
/// </remarks>
internal static class WalDirectoryLocator
{
    /// <summary>Creates the <c>--wal-dir</c> option of the offline commands.</summary>
    public static Option<string?> CreateOption() =>
        new("--wal-dir") { Description = "the log directory, if it or the data directory was moved or copied since the member last ran" };

    /// <summary>
    /// Returns the log's folder. Returns null without the flag, or if the folder would collide with the store or be inside <c>member</c>.
    /// </summary>
    public static string? GetLogSubfolderPath(string dataDirectory, string? walDirectory) =>
        walDirectory is null
        || Path.GetRelativePath(dataDirectory, walDirectory)
            .Split(Path.DirectorySeparatorChar)[0] is "." or "member" or DataDirectoryLayout.StoreFolderName
            ? null
            : Path.Combine(walDirectory, DataDirectoryLayout.StoreFolderName);

    /// <summary>Returns the log directory for a starting server, or null to keep the log in the store.</summary>
    public static string? ResolveForStartingServer(string dataDirectory, string? walDirectory)
    {
        string defaultWalPath = Path.Combine(DataDirectoryLayout.StorePath(dataDirectory), "wal");
        bool isLogInStore = PathProbe.DirectoryExists(defaultWalPath) && Directory.EnumerateFiles(defaultWalPath, "*.wal").Any();
        return GetLogSubfolderPath(dataDirectory, walDirectory) is { } folder && (!isLogInStore || PathProbe.DirectoryExists(folder)) ? folder : null;
    }

    /// <summary>Finds the log of a stopped member. Returns null if an application uses a custom log store.</summary>
    /// <param name="storePath">The store's directory.</param>
    /// <param name="logPath">A server's <c>--wal-dir</c> or an application's log directory. Null for the location that the member last used.</param>
    /// <exception cref="RaftKvException">The log is missing, or belongs to another member.</exception>
    public static string? FindForStoppedMember(string storePath, string? logPath) =>
        ClusterRecovery.FindLogDirectory(storePath, ResolveOption(logPath));

    /// <summary>Returns the folder with the segments for the value of <c>--wal-dir</c>.</summary>
    public static string? ResolveOption(string? logPath) =>
        logPath is not null && Path.Combine(logPath, DataDirectoryLayout.StoreFolderName) is var folder && PathProbe.DirectoryExists(folder)
            ? folder
            : logPath;

    /// <summary>Moves the log of a superseded store aside, so that the new store can use the folder.</summary>
    /// <returns>The <c>--wal-dir</c> to use for serving the superseded store.</returns>
    public static string ArchiveSupersededLog(string folder, string archiveName)
    {
        string archivePath = Path.Combine(Path.GetDirectoryName(folder)!, RollbackCopyFinder.SupersededFolderName, archiveName);
        OwnerOnlyFiles.CreateDirectory(archivePath);
        OwnerOnlyFiles.MoveDurably(folder, Path.Combine(archivePath, DataDirectoryLayout.StoreFolderName));
        return archivePath;
    }
}
