using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Visits all folders that can hold a state machine's files.</summary>
internal static class StateFolderTree
{
    // It exists if the folder is the root of a volume, and only the superuser can read it.
    private const string FileSystemFolderName = "lost+found";

    /// <summary>Returns a folder and its subfolders at any depth. Use each before you move to the next, which may close it.</summary>
    public static IEnumerable<IStorageDirectory> Walk(IStorageDirectory stateFolder)
    {
        yield return stateFolder;
        foreach (string name in stateFolder.ListDirectories().Where(static name => name != FileSystemFolderName))
        {
            using IStorageDirectory subfolder = stateFolder.OpenDirectory(name);
            foreach (IStorageDirectory folder in Walk(subfolder))
                yield return folder;
        }
    }

    public static IEnumerable<string> FilePaths(IStorageDirectory stateFolder) =>
        Walk(stateFolder).SelectMany(static folder => folder.List(), static (folder, name) => Path.Combine(folder.Path, name));
}
