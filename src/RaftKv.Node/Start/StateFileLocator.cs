using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Node.Start;

/// <summary>Knows where the library's own state machines keep their state, so that errors and offline tools can name a missing file.</summary>
internal static class StateFileLocator
{
    // An application's state machine may keep its state elsewhere, so an empty folder alone does not show that a file is missing.
    private const string MarkerFileName = "store.created";

    /// <summary>The folder of a group's state machine.</summary>
    public static string FolderPath(IStorageDirectory root, GroupId group) => group == default
        ? Path.Combine(root.Path, DataDirectoryNames.StoreFolder)
        : Path.Combine(root.Path, DataDirectoryNames.GroupsFolder, group.ToString());

    /// <summary>The path of the file with a state machine's state, or null if only the application knows it.</summary>
    public static string? FilePath(IStorageDirectory root, GroupId group, IStateMachine machine) => machine switch
    {
        InMemoryStateMachine => Path.Combine(FolderPath(root, group), CheckpointFileStore.FileName),
        IStoreStateMachine => Path.Combine(FolderPath(root, group), MvccStore.FileName),
        _ => null,
    };

    /// <summary>Records whether group 0 keeps its state in a file that the library knows.</summary>
    public static void RecordLocation(IStorageDirectory root, GroupId group, IStateMachine machine)
    {
        if (group != default)
            return;
        if (FilePath(root, group, machine) is not null)
            _ = MarkerFile.TryCreate(root, MarkerFileName);
        else if (root.Exists(MarkerFileName))
            root.Delete(MarkerFileName);
    }

    /// <summary>Whether a group is known to keep its state in its folder.</summary>
    public static bool IsStateInFolder(IStorageDirectory root, GroupId group) => group == default && root.Exists(MarkerFileName);
}
