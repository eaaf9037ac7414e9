using RaftKv.Node.Persistence;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>Recognizes a data directory that an interrupted move or copy has left with so few files that it would look new.</summary>
/// <remarks>A start would create an identity or a log there, and finishing the move would then overwrite the real ones or mix them up.</remarks>
internal static class PartialDirectoryDetector
{
    /// <summary>Whether a directory has a file that no first start creates without a log. It writes nothing.</summary>
    public static bool IsPartial(IStorageDirectory root)
    {
        if (root is not OsDirectory || LostLogGuard.WasLogCreated(root))
            return false;
        string logPath = Path.Combine(root.Path, LogDirectory.DefaultFolderName);
        using IStorageDirectory logFolder = OsDirectory.OpenReadOnly(logPath);
        if (WalInspector.HasLog(logFolder))
            return false;
        if (root.Exists(FirstLeaderMarker.FileName))
            return true;
        // A first start creates the log's folder, the identity, the log and the state's folder, in this order.
        return root.Exists(IdentityFile.FileName)
            ? !PathProbe.DirectoryExists(logPath) || PathProbe.DirectoryExists(StateFileLocator.FolderPath(root, default))
            : StateFileLocator.IsStateInFolder(root, default) || HasUsedStore(root);
    }

    private static bool HasUsedStore(IStorageDirectory root)
    {
        using IStorageDirectory stateFolder = StateFileLocator.OpenFolderForReading(root, default);
        try
        {
            return stateFolder.Exists(MvccStore.FileName) && StoreInspector.Inspect(stateFolder).Applied.Index > 0;
        }
        catch (StorageCorruptException)
        {
            // Only a part of the file may have been copied.
            return true;
        }
    }
}
