using System.Globalization;
using RaftKv.Node.Persistence;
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

    /// <summary>Opens the folder of a group's state machine, without creating it on a real disk.</summary>
    public static IStorageDirectory OpenFolderForReading(IStorageDirectory root, GroupId group)
    {
        if (root is OsDirectory)
            return OsDirectory.OpenReadOnly(FolderPath(root, group));
        if (group == default)
            return root.OpenDirectory(DataDirectoryNames.StoreFolder);
        using IStorageDirectory groupsFolder = root.OpenDirectory(DataDirectoryNames.GroupsFolder);
        return groupsFolder.OpenDirectory(group.ToString());
    }

    /// <summary>Lists the groups that have a folder, even if the log has lost them. Only a real disk can list folders.</summary>
    public static List<GroupId> ListGroups(IStorageDirectory root)
    {
        if (root is not OsDirectory)
            return [];
        string groupsPath = Path.Combine(root.Path, DataDirectoryNames.GroupsFolder);
        List<long> ids = PathProbe.DirectoryExists(FolderPath(root, default)) ? [0] : [];
        foreach (string folder in PathProbe.DirectoryExists(groupsPath) ? Directory.GetDirectories(groupsPath) : [])
        {
            if (long.TryParse(Path.GetFileName(folder), NumberStyles.None, CultureInfo.InvariantCulture, out long id))
                ids.Add(id);
        }
        return [.. ids.Order().Select(static id => new GroupId(id))];
    }

    /// <summary>The beginning of the name of the empty file that records a group's last finished erasure.</summary>
    public static string ErasureMarkerPrefix(GroupId group) => $"erased-{group}-";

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

    /// <summary>Whether a group that has run did so with a state machine whose files only the application knows. False if that is unknown.</summary>
    public static bool HasRunOtherMachine(IStorageDirectory root, GroupId group) =>
        group == default && root.Exists(LostLogGuard.MarkerFileName) && !root.Exists(MarkerFileName);

    /// <summary>Whether a folder has the checkpoint of an <see cref="InMemoryStateMachine"/>, and not just a file with that name.</summary>
    public static bool HasCheckpoint(IStorageDirectory stateFolder)
    {
        if (!stateFolder.Exists(CheckpointFileStore.FileName))
            return false;
        using IStorageFile file = stateFolder.Open(CheckpointFileStore.FileName);
        byte[] start = new byte[Math.Min(file.Length, CheckpointHeader.Magic.Length)];
        file.ReadExactly(0, start);
        return CheckpointHeader.Magic.SequenceEqual(start);
    }

    /// <summary>Reads the last entry that a stopped group's state includes, without creating a file. Null if only the application can tell.</summary>
    /// <param name="root">The data directory.</param>
    /// <param name="group">The group.</param>
    /// <param name="stateFolder">The folder of its state machine.</param>
    /// <param name="isStore">Whether the group is known to be a key-value store.</param>
    /// <exception cref="Storage.StorageCorruptException">The state is damaged.</exception>
    public static (string Path, LogPosition Applied)? ReadPosition(IStorageDirectory root, GroupId group, IStorageDirectory stateFolder, bool isStore)
    {
        // The checkpoint comes first, because the tools of earlier releases created a store beside it.
        if (HasCheckpoint(stateFolder) || (IsStateInFolder(root, group) && stateFolder.Exists(CheckpointFileStore.FileName)))
        {
            using IStorageFile file = stateFolder.Open(CheckpointFileStore.FileName);
            using CheckpointReader checkpoint = new(file);
            checkpoint.Verify();
            return (Path.Combine(stateFolder.Path, CheckpointFileStore.FileName), checkpoint.Header.Position);
        }
        if (!isStore && !IsStateInFolder(root, group))
            return null;
        if (!stateFolder.Exists(MvccStore.FileName))
            return (stateFolder.Path, LogPosition.Zero);
        StorePosition applied = StoreInspector.Inspect(stateFolder).Applied;
        return (Path.Combine(stateFolder.Path, MvccStore.FileName), new LogPosition(new Term(applied.Term), new LogIndex(applied.Index)));
    }
}
