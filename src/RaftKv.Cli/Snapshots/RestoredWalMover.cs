using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli.Snapshots;

/// <summary>Moves a restored server's log to its <c>--wal-dir</c>. A server with that flag looks for the log nowhere else.</summary>
internal sealed class RestoredWalMover
{
    private readonly string _walDirectory;

    private RestoredWalMover(string walDirectory) => _walDirectory = walDirectory;

    /// <summary>Checks that the directory can take the log. Call it before anything is written.</summary>
    public static RestoredWalMover Create(string walDirectory, int memberCount)
    {
        if (memberCount > 1)
            throw new SettingsException("--wal-dir is for one member, but several members would be restored; select the member with --name");
        if (Directory.Exists(walDirectory)
            && Directory.EnumerateFileSystemEntries(walDirectory).Any(entry => Path.GetFileName(entry) != DataDirectoryNames.LostAndFoundFolder))
            throw new IOException($"{walDirectory} is not empty; empty it, or specify another --wal-dir.");
        return new RestoredWalMover(walDirectory);
    }

    /// <summary>Moves the log out of a newly restored directory. The log is small: it has one entry per member.</summary>
    public void MoveFrom(string dataDirectory)
    {
        string defaultWalPath = Path.Combine(DataDirectoryLayout.MemberFolderPath(dataDirectory), "wal");
        if (Path.GetRelativePath(defaultWalPath, _walDirectory) == ".")
            return;
        OwnerOnlyFiles.CreateDirectory(_walDirectory);
        foreach (string file in Directory.GetFiles(defaultWalPath))
        {
            OwnerOnlyFiles.WriteAtomically(Path.Combine(_walDirectory, Path.GetFileName(file)), File.ReadAllBytes(file));
            RetryingFileOperations.Delete(file);
        }
        OwnerOnlyFiles.FlushDirectory(defaultWalPath);
    }
}
