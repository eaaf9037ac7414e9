using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>
/// Records that a group began with files at position zero. Its log begins at entry 1, but replaying it on an empty state machine would lose their
/// content. The marker has no effect once the log begins later.
/// </summary>
internal static class InitialStateMarker
{
    public const string Prefix = "initial-state-";

    public static string FileName(GroupId group) => $"{Prefix}{group}";

    public static void Create(IStorageDirectory root, GroupId group) => MarkerFile.Create(root, FileName(group));

    public static void Delete(IStorageDirectory root, GroupId group) => MarkerFile.Delete(root, FileName(group));

    public static string DescribeLoss(IStorageDirectory root, GroupId group) =>
        $"The folder {StateFileLocator.FolderPath(root, group)} is empty, and the log lacks the state that ClusterRecovery.Found placed there. "
        + $"{NodeErrorFactory.LostFilesAdvice} If the state machine has moved its files elsewhere, delete the file {FileName(group)}.";

    public static bool HasStateFiles(IStorageDirectory root, GroupId group)
    {
        using IStorageDirectory folder = StateFileLocator.OpenFolderForReading(root, group);
        return (root is not OsDirectory || PathProbe.DirectoryExists(folder.Path)) && StateFolderTree.FilePaths(folder).Any();
    }
}
