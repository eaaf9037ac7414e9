using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Log;

namespace RaftKv.Cli.Snapshots;

/// <summary>Moves a restored server's log to its <c>--wal-dir</c>. A server with that flag looks for the log nowhere else.</summary>
internal sealed class RestoredWalMover
{
    private readonly string _walDirectory;

    private RestoredWalMover(string walDirectory) => _walDirectory = walDirectory;

    /// <summary>Returns null without a <c>--wal-dir</c>.</summary>
    public static RestoredWalMover? Create(string? walDirectory, int memberCount) =>
        walDirectory is null ? null
        : memberCount == 1 ? new RestoredWalMover(walDirectory)
        : throw new SettingsException("--wal-dir is for one member, but several members would be restored; select the member with --name");

    /// <summary>Checks that the directory can take the log. It may hold what an interrupted restore creates before the log.</summary>
    public void RequireEmpty()
    {
        bool IsLeftover(string name) => name == EtcdLogWriter.FirstSegmentName + ".new"
            || (name == DataDirectoryLayout.StoreFolderName && UnfinishedDirectories.IsEmpty(Path.Combine(_walDirectory, name)));
        if (!UnfinishedDirectories.ListContent(_walDirectory).All(IsLeftover))
            throw new IOException($"{_walDirectory} is not empty; move its files elsewhere, or specify another --wal-dir.");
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
