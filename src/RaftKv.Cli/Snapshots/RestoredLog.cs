using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli.Snapshots;

/// <summary>Moves a restored server's log to its <c>--wal-dir</c>. A server with that flag looks for the log nowhere else.</summary>
internal sealed class RestoredLog
{
    private readonly string _walDirectory;

    private RestoredLog(string walDirectory) => _walDirectory = walDirectory;

    /// <summary>Checks that the directory can take the log. Call it before anything is written.</summary>
    public static RestoredLog Plan(string walDirectory, int members)
    {
        if (members > 1)
            throw new SettingsException("--wal-dir is for one member, but several members would be restored; select the member with --name");
        if (Directory.Exists(walDirectory)
            && Directory.EnumerateFileSystemEntries(walDirectory).Any(entry => Path.GetFileName(entry) != "lost+found"))
            throw new IOException($"{walDirectory} is not empty; empty it, or specify another --wal-dir.");
        return new RestoredLog(walDirectory);
    }

    /// <summary>Moves the log out of a newly restored directory. The log is small: it has one entry per member.</summary>
    public void MoveFrom(string dataDirectory)
    {
        string inner = Path.Combine(DataLayout.Member(dataDirectory), "wal");
        if (Path.GetRelativePath(inner, _walDirectory) == ".")
            return;
        PrivateFiles.CreateDirectory(_walDirectory);
        foreach (string file in Directory.GetFiles(inner))
        {
            PrivateFiles.Write(Path.Combine(_walDirectory, Path.GetFileName(file)), File.ReadAllBytes(file));
            BusyFiles.Delete(file);
        }
        PrivateFiles.FlushDirectory(inner);
    }
}
