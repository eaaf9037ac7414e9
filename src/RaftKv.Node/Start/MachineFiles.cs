using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Persistence;

/// <summary>Opens a group's state machine, and recovers if its files are too damaged to open.</summary>
/// <remarks>
/// All files in its directory and subdirectories are renamed, and the state is rebuilt from another member, or from the log if that is complete.
/// The log first marks the state as untrusted, so whatever is opened after a crash is replaced too.
/// </remarks>
internal static class MachineFiles
{
    /// <summary>The suffix that is added to the names of damaged files. Only the latest set of such files is kept.</summary>
    public const string AsideSuffix = ".damaged";

    /// <summary>Opens a state machine.</summary>
    /// <param name="store">The group's part of the log.</param>
    /// <param name="self">The member.</param>
    /// <param name="directory">Opens the state machine's directory. Called for each attempt.</param>
    /// <param name="open">Opens the state machine, which then owns the directory. If it throws, the directory is disposed of.</param>
    /// <param name="setAside">Called with the damage after the files have been renamed.</param>
    /// <exception cref="StorageCorruptException">The files are damaged, and the state cannot be rebuilt. They were not changed.</exception>
    public static IStateMachine Open(
        EntryStore store,
        NodeId self,
        Func<IStorageDirectory> directory,
        Func<IStorageDirectory, IStateMachine> open,
        Action<StorageCorruptException> setAside)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(directory);
        ArgumentNullException.ThrowIfNull(open);
        ArgumentNullException.ThrowIfNull(setAside);
        // A former witness's state machine without snapshots can start over only while it is closed.
        if (store.Replacement.IsSetAside)
        {
            using IStorageDirectory stateFolder = directory();
            SetAside(stateFolder);
        }
        try
        {
            return Open(directory(), open);
        }
        catch (StorageCorruptException damage) when (!store.Replacement.PlanDamagedState(self).IsRefusal)
        {
            store.Replacement.Distrust();
            using (IStorageDirectory stateFolder = directory())
                SetAside(stateFolder);
            setAside(damage);
            return Open(directory(), open);
        }
    }

    /// <summary>Renames all files in a state machine's folder and its subfolders, durably.</summary>
    internal static void SetAside(IStorageDirectory stateFolder)
    {
        foreach (IStorageDirectory folder in StateFolderTree.Walk(stateFolder))
            Quarantine(folder);
    }

    private static IStateMachine Open(IStorageDirectory stateFolder, Func<IStorageDirectory, IStateMachine> open)
    {
        try
        {
            IStateMachine machine = open(stateFolder);
            (machine as InMemoryStateMachine)?.Open(stateFolder);
            return machine;
        }
        catch
        {
            stateFolder.Dispose();
            throw;
        }
    }

    private static void Quarantine(IStorageDirectory stateFolder)
    {
        foreach (string name in stateFolder.List().Where(name => !name.EndsWith(AsideSuffix, StringComparison.Ordinal)))
            stateFolder.Rename(name, name + AsideSuffix);
        stateFolder.Flush();
    }
}
