using System.Text;

namespace RaftKv.EtcdFiles;

/// <summary>Makes a command repeatable that creates its directories in several steps, each of which refuses a directory that is not empty.</summary>
/// <remarks>
/// A marker file lists the directories from before the first step until after the last. It lists only directories that were empty, so whatever is in
/// them comes from the command, or from a member that was started on them since.
/// </remarks>
internal static class UnfinishedDirectories
{
    public const string MarkerFileName = "raftkv-unfinished";

    /// <param name="folder">The folder for the marker.</param>
    /// <param name="directories">The directories to create.</param>
    /// <param name="discardIfUnused">Undoes an interrupted command in a directory, unless a member has run on it.</param>
    /// <param name="requireEmpty">Throws if a directory holds data.</param>
    /// <param name="write">Creates all the directories.</param>
    public static void Write(
        string folder, IReadOnlyList<string> directories, Action<string> discardIfUnused, Action<string> requireEmpty, Action write)
    {
        string marker = Path.Combine(folder, MarkerFileName);
        string NameOf(string directory) => Uri.EscapeDataString(Path.GetRelativePath(folder, directory));
        string[] interrupted = PathProbe.FileExists(marker) ? File.ReadAllLines(marker) : [];
        foreach (string directory in directories)
        {
            if (interrupted.Contains(NameOf(directory)))
                discardIfUnused(directory);
            requireEmpty(directory);
        }
        List<string> newFolders = [];
        for (string? path = Path.GetFullPath(folder); path is not null && !PathProbe.DirectoryExists(path); path = Path.GetDirectoryName(path))
            newFolders.Add(path);
        OwnerOnlyFiles.CreateDirectory(folder);
        OwnerOnlyFiles.WriteAtomically(marker, Encoding.ASCII.GetBytes(string.Join('\n', directories.Select(NameOf))));
        try
        {
            write();
        }
        catch
        {
            // A restore that was refused leaves nothing behind.
            if (directories.All(IsEmpty))
                RetryingFileOperations.Delete(marker);
            foreach (string path in newFolders.Where(static path => Directory.Exists(path) && Directory.GetFileSystemEntries(path).Length == 0))
                Directory.Delete(path);
            throw;
        }
        RetryingFileOperations.Delete(marker);
        OwnerOnlyFiles.FlushDirectory(folder);
    }

    /// <summary>Whether a directory is missing, or holds nothing but the marker and the folder that some file systems create.</summary>
    public static bool IsEmpty(string directory) => !ListContent(directory).Any();

    /// <summary>The names in a directory that make it not <see cref="IsEmpty"/>.</summary>
    public static IEnumerable<string> ListContent(string directory) =>
        (PathProbe.DirectoryExists(directory) ? Directory.EnumerateFileSystemEntries(directory) : []).Select(static entry => Path.GetFileName(entry))
            .Where(static name => name is not (DataDirectoryNames.LostAndFoundFolder or MarkerFileName or MarkerFileName + ".new"));
}
