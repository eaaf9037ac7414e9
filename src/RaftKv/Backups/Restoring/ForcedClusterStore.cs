using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// Raises the revision of a survivor that becomes a new cluster. The lost members may have issued revisions that it never received.
/// </summary>
internal sealed class ForcedClusterStore(IStorageDirectory directory, long cacheBytes) : IForcedClusterState
{
    private readonly KeyValueStateMachine _machine = OpenMachine(directory, cacheBytes);

    public IStateMachine Machine => _machine;

    /// <summary>Returns the options of a node whose revision is raised when a new cluster is forced, or when its start completes that.</summary>
    /// <param name="options">The store's options.</param>
    /// <param name="isStatedStore">Returns what the operator says that a group is, or null. By default, every group is said to be a store.</param>
    /// <param name="raise">When to raise the revision, which drops the history.</param>
    /// <param name="acceptsDamage">Whether to force a store although some of its current data is damaged.</param>
    public static RaftNodeOptions CreateNodeOptions(
        KeyValueStoreOptions options, Func<GroupId, bool?>? isStatedStore = null, RevisionRaise raise = RevisionRaise.Always,
        bool acceptsDamage = false)
    {
        RaftNodeOptions nodeOptions = options.ToNodeOptions();
        nodeOptions.StoreRecovery = new StoreGroupDetector(options, isStatedStore ?? (static _ => true))
        {
            Raise = raise,
            AcceptsDamage = acceptsDamage,
        };
        return nodeOptions;
    }

    public StorageCorruptException? FindDamage()
    {
        try
        {
            using MvccReadTransaction view = _machine.Store.BeginRead();
            MvccCursor cursor = view.Cursor();
            for (bool hasKey = cursor.SeekFirst(); hasKey; hasKey = cursor.MoveNext())
                _ = cursor.Value;
            ReadOnlyMemory<byte> lastName = default;
            while (view.ListBlobs(prefix: [], lastName.Span, blobsMax: 64) is [.., var lastBlob])
                lastName = lastBlob.Name;
            return null;
        }
        catch (StorageCorruptException damage)
        {
            return damage;
        }
    }

    public void Checkpoint(LogPosition lastEntry)
    {
        using (MvccWriteTransaction batch = _machine.Store.BeginWrite())
            batch.Commit(new StorePosition(lastEntry.Term.Value, lastEntry.Index.Value));
        _machine.Checkpoint();
    }

    public void BeginNewHistory()
    {
        using MvccWriteTransaction batch = _machine.Store.BeginWrite();
        RestoredStateCleaner.BeginNewHistory(batch, StoreRecovery.RevisionBump);
        batch.Commit(_machine.Store.Applied);
    }

    public void Dispose() => _machine.Dispose();

    private static KeyValueStateMachine OpenMachine(IStorageDirectory directory, long cacheBytes)
    {
        KeyValueStateMachine machine = new(directory, new MvccOptions { CacheBytes = cacheBytes });
        machine.Integrity.PauseMaintenanceOnDamage();
        return machine;
    }
}
