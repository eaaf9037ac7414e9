using RaftKv.Storage.Disk;

namespace RaftKv.Node.Persistence;

/// <summary>What forcing a new cluster needs to know about key-value stores.</summary>
internal interface IStoreRecovery
{
    /// <summary>Whether a store's revision is to be raised.</summary>
    bool RaisesRevision { get; }

    /// <summary>Whether a store is forced although some of its current data is damaged.</summary>
    bool AcceptsDamage { get; }

    /// <summary>Decides whether a group is a key-value store, without changing it.</summary>
    /// <exception cref="RaftKvException">Neither the files nor the operator say what the group is.</exception>
    bool IsStore(StoredGroup group);

    /// <summary>Opens a store, which then owns the directory.</summary>
    IForcedClusterState Open(IStorageDirectory stateFolder);
}
