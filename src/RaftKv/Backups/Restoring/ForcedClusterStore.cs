using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// Raises the revision of a survivor that becomes a new cluster. The lost members may have issued revisions that it never received.
/// </summary>
internal sealed class ForcedClusterStore(IStorageDirectory directory, long cacheBytes) : IForcedClusterState
{
    private readonly KeyValueStateMachine _machine = new(directory, new MvccOptions { CacheBytes = cacheBytes });

    public IStateMachine Machine => _machine;

    /// <summary>Returns the options of a node whose revision is raised when a new cluster is forced, or when its start completes that.</summary>
    public static RaftNodeOptions CreateNodeOptions(KeyValueStoreOptions options)
    {
        RaftNodeOptions nodeOptions = options.ToNodeOptions();
        nodeOptions.OpenForcedClusterState = stateDirectory => new ForcedClusterStore(stateDirectory, options.DivideMemoryBudget().CacheBytes);
        return nodeOptions;
    }

    public void Checkpoint(LogPosition lastEntry)
    {
        using (MvccWriteTransaction batch = _machine.Store.BeginWrite())
            batch.Commit(new StorePosition(lastEntry.Term.Value, lastEntry.Index.Value));
        _machine.Checkpoint();
    }

    public void BeginNewHistory()
    {
        using (MvccWriteTransaction batch = _machine.Store.BeginWrite())
        {
            RestoredStateCleaner.BeginNewHistory(batch, StoreRecovery.RevisionBump);
            batch.Commit(_machine.Store.Applied);
        }
        _machine.Checkpoint();
    }

    public void Dispose() => _machine.Dispose();
}
