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

    public static void CreateIfNeeded(IStorageDirectory root, GroupId group, LogPosition placedAt)
    {
        if (placedAt.Index == LogIndex.Zero && HasStateFiles(root, group))
            MarkerFile.Create(root, FileName(group));
    }

    public static void Delete(IStorageDirectory root, GroupId group)
    {
        if (!root.Exists(FileName(group)))
            return;
        root.Delete(FileName(group));
        root.Flush();
    }

    /// <summary>Passes the marker on to the log. Call it before the state machine is opened, because that may create empty files.</summary>
    /// <returns>Whether the group's state is missing, although its position would not show that.</returns>
    public static bool LoadAndFindLoss(IStorageDirectory root, GroupId group, EntryStore log)
    {
        log.Replacement.HasInitialState = log.Base.Index == LogIndex.Zero && root.Exists(FileName(group));
        // A member without a log is readmitted, and then gets the state as a new member does.
        return log.Replacement is { HasInitialState: true, IsDistrusted: false } && !log.IsFresh && !HasStateFiles(root, group);
    }

    public static string DescribeLoss(IStorageDirectory root, GroupId group) =>
        $"The folder {StateFileLocator.FolderPath(root, group)} is empty, and the log lacks the state that ClusterRecovery.Found placed there. "
        + $"{NodeErrorFactory.LostFilesAdvice} If the state machine has moved its files elsewhere, delete the file {FileName(group)}.";

    private static bool HasStateFiles(IStorageDirectory root, GroupId group)
    {
        using IStorageDirectory folder = StateFileLocator.OpenFolderForReading(root, group);
        return (root is not OsDirectory || PathProbe.DirectoryExists(folder.Path)) && StateFolderTree.FilePaths(folder).Any();
    }
}
