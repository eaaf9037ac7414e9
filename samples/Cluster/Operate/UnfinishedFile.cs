using RaftKv.Storage.Disk;

namespace RaftKv.Samples.Cluster.Operate;

/// <summary>Writes a file that holds secrets. The file appears atomically, and only its owner can read it.</summary>
internal static class UnfinishedFile
{
    private const string Ending = ".unfinished";

    public static FileStream Create(string path)
    {
        FileStreamOptions options = new() { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        return new FileStream(path + Ending, options);
    }

    /// <summary>
    /// Flushes the file and renames it durably. It uses the library's flush, because a stream's flush can report success when the disk fails.
    /// </summary>
    public static void Finish(string path)
    {
        string name = Path.GetFileName(path);
        using IStorageDirectory folder = OsDirectory.Open(Path.GetDirectoryName(Path.GetFullPath(path))!);
        using (IStorageFile file = folder.Open(name + Ending))
            file.Flush();
        folder.Rename(name + Ending, name);
        folder.Flush();
    }
}
