using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Keeps a member's files out of version control, because the default directories lie in the application's project.</summary>
internal static class GitIgnoreFile
{
    /// <summary>Whether a locked directory is empty, so that the file cannot hide the user's own files.</summary>
    /// <remarks>False for a folder named data, because on Windows and macOS that is also the source folder Data.</remarks>
    public static bool HidesNothingElseIn(IStorageDirectory root) =>
        root.List() is [] or [DataDirectoryNames.LockFile] && root.ListDirectories() is []
        && !Path.GetFileName(Path.TrimEndingDirectorySeparator(root.Path)).Equals("data", StringComparison.OrdinalIgnoreCase);

    /// <summary>Ignores everything in a directory, unless it already has the file.</summary>
    public static void Create(IStorageDirectory directory)
    {
        if (directory.Exists(DataDirectoryNames.GitIgnoreFile))
            return;
        using IStorageFile file = directory.Create(DataDirectoryNames.GitIgnoreFile);
        file.Write(0, "*\n"u8);
    }
}
