using System.CommandLine;
using RaftKv.Node;

namespace RaftKv.Cli.Directories;

/// <summary>Where a server keeps its log when it is given <c>--wal-dir</c>: in a folder of its own there, beside what an etcd left.</summary>
/// <remarks>
/// Release 7cecf6b took the flag and kept the log in the store. What such a member's flag names may be gone, or emptied at each boot. So a log
/// that is in the store moves only once the folder is there, which a take-over or the operator makes.
/// </remarks>
internal static class LogFolder
{
    /// <summary>The option of the tools that names it.</summary>
    public static Option<string?> Option() =>
        new("--wal-dir") { Description = "the log directory, if it or the data directory was moved or copied since the member last ran" };

    /// <summary>The folder; null without the flag, and where it would be in the way of the store or go with etcd's files.</summary>
    public static string? Of(string dataDirectory, string? walDirectory) =>
        walDirectory is null
        || Path.GetRelativePath(dataDirectory, walDirectory).Split(Path.DirectorySeparatorChar)[0] is "." or "member" or DataLayout.StoreName
            ? null
            : Path.Combine(walDirectory, DataLayout.StoreName);

    /// <summary>Where a server that starts is to have its log; null in the store.</summary>
    public static string? ForStart(string dataDirectory, string? walDirectory)
    {
        string inner = Path.Combine(DataLayout.Store(dataDirectory), "wal");
        bool isInside = Directory.Exists(inner) && Directory.EnumerateFiles(inner, "*.wal").Any();
        return Of(dataDirectory, walDirectory) is { } folder && (!isInside || Directory.Exists(folder)) ? folder : null;
    }

    /// <summary>Where the log of a stopped server or application is; null when an application keeps it in a store of its own.</summary>
    /// <param name="store">The member's own directory.</param>
    /// <param name="named">A server's <c>--wal-dir</c> or an application's log directory; null for where the member last used it.</param>
    /// <exception cref="RaftKvException">It is missing, or another's.</exception>
    public static string? Find(string store, string? named) => ClusterRecovery.FindLogDirectory(
        store, named is not null && Path.Combine(named, DataLayout.StoreName) is var folder && Directory.Exists(folder) ? folder : named);

    /// <summary>Moves the log of a store that was set aside out of the way of the next one.</summary>
    /// <returns>The <c>--wal-dir</c> with which that store can be served.</returns>
    public static string SetAside(string folder, string name)
    {
        string aside = Path.Combine(Path.GetDirectoryName(folder)!, "superseded", name);
        PrivateFiles.CreateDirectory(aside);
        PrivateFiles.Move(folder, Path.Combine(aside, DataLayout.StoreName));
        return aside;
    }
}
