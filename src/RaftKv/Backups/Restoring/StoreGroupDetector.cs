using System.Buffers;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// Decides which groups of a stopped member are key-value stores. Forcing a new cluster applies a store's log and releases it, which would destroy
/// the data of any other state machine.
/// </summary>
/// <remarks>
/// The file <c>store.db</c> proves nothing. The tool of release 0.4 created an empty one in every group, and a custom state machine may use an
/// <see cref="MvccStore"/> or wrap a <see cref="KeyValueStateMachine"/>.
/// </remarks>
/// <param name="options">The store's options, for the size of its cache.</param>
/// <param name="isStatedStore">Returns what the operator says that a group is, or null.</param>
internal sealed class StoreGroupDetector(KeyValueStoreOptions options, Func<GroupId, bool?> isStatedStore) : IStoreRecovery
{
    private const string StoreFilePrefix = "store.";

    public RevisionRaise Raise { get; init; }

    public bool AcceptsDamage { get; init; }

    public IForcedClusterState Open(IStorageDirectory stateFolder) => new ForcedClusterStore(stateFolder, options.DivideMemoryBudget().CacheBytes);

    public bool IsStore(StoredGroup group)
    {
        bool? statement = isStatedStore(group.Id);
        if (statement == false || StateFileLocator.HasCheckpoint(group.StateFolder))
            return false;
        (bool hasStoreCommands, bool hasOtherCommands) = ClassifyCommands(group);
        bool hasFile = group.StateFolder.Exists(MvccStore.FileName);
        bool suggestsStore = hasFile && (hasStoreCommands || HasStateOfStore(group));
        if (hasOtherCommands && !suggestsStore)
            return false;
        if (statement == true)
            return true;
        // Every start marks the library's own state machines in group 0, and only a start adds commands.
        bool suggestsOther = hasOtherCommands || (hasStoreCommands && StateFileLocator.HasRunOtherMachine(group.Root, group.Id))
            || group.StateFolder.List().Any(static name => !name.StartsWith(StoreFilePrefix, StringComparison.Ordinal));
        if (suggestsStore && !suggestsOther)
            return true;
        if (!hasFile && !hasStoreCommands && (suggestsOther || group.Log.Base == LogPosition.Zero))
            return false;
        throw DirectoryErrors.WrongDirectory(
            $"The files do not show whether group {group.Id} in {group.Root.Path} is a key-value store, whose revision must be raised, or a custom "
            + $"state machine. Nothing was changed. If files are missing from {group.StateFolder.Path}, put them back. Otherwise run raftkv "
            + $"force-new-cluster with --key-value-group {group.Id} or --custom-group {group.Id}. In code, pass a store's KeyValueStoreOptions to "
            + "StoreRecovery.ForceNewCluster, or call ClusterRecovery.ForceNewCluster for a custom state machine.");
    }

    private static (bool HasStoreCommands, bool HasOtherCommands) ClassifyCommands(StoredGroup group)
    {
        HashSet<bool> verdicts =
            [.. group.Log.ReadCommands().Select(static bytes => CommandCodec.TryDecode(bytes, MachineFormat.Newest, out _) == OperationStatus.Done)];
        return (verdicts.Contains(true), verdicts.Contains(false));
    }

    private static bool HasStateOfStore(StoredGroup group)
    {
        using MvccStore store = MvccStore.OpenExisting(group.StateFolder, MvccStore.FileName, new MvccOptions { CacheBytes = 1024 * 1024 });
        if (store.Applied.Index > 0 && StateFileLocator.IsStateInFolder(group.Root, group.Id))
            return true;
        using MvccReadTransaction view = store.BeginRead();
        return view.ListBlobs(BlobNames.ForRecord("raftkv/"u8), after: [], blobsMax: 1).Count > 0;
    }
}
